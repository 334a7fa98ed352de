"""How places are shared, and how a wait is split into calls."""

import math
import random
from collections import Counter

from admit._places import Places, Ticket
from admit._wait import Wait
from admit.v1.admission_service_pb2 import AcquireRequest
from admit.v1.decision_pb2 import Shed


def enter(places: Places, tenant: str, count: int = 1, pool: str = "p") -> list[Ticket]:
    return [places.enter((pool, "", tenant, None), lambda: None) for _ in range(count)]


def test_room_is_left_for_other_tenants_and_pools() -> None:
    places = Places(120)
    assert [ticket.placed for ticket in enter(places, "greedy", 100)] == [True] * 40 + [False] * 60
    assert sum(enter(places, f"t{n}")[0].placed for n in range(200)) == 50
    assert enter(places, "greedy", pool="other")[0].placed


def test_freed_places_go_to_the_tenant_with_the_fewest() -> None:
    places = Places(120)
    tickets = enter(places, "first", 100) + enter(places, "second", 100)
    for _ in range(40):
        places.leave(tickets.pop(0))
    assert Counter(ticket.key[2] for ticket in tickets if ticket.placed) == {"first": 24, "second": 24}


def test_a_refused_request_is_not_overtaken() -> None:
    places = Places(120)
    [refused] = enter(places, "acme")
    places.set_refused(refused, True)
    [later] = enter(places, "acme")
    assert not later.placed
    places.leave(refused)
    assert later.placed


def test_each_key_has_one_first_and_nothing_is_kept() -> None:
    rng, places = random.Random(1), Places(16)
    tickets = [enter(places, rng.choice("abcde"), pool=rng.choice("pq"))[0] for _ in range(200)]
    while tickets:
        assert {t for t in tickets if not t.ahead} == set({t.key: t for t in reversed(tickets)}.values())
        assert 0 < sum(ticket.placed for ticket in tickets) <= 16
        places.leave(tickets.pop(rng.randrange(len(tickets))))
    assert not (places._groups or places._backlogged or places._newest or places._held)


def test_calls_of_a_wait() -> None:
    request, wait = AcquireRequest(), Wait(100)

    def call(now: float) -> tuple[int, int]:
        wait.prepare(request, now)
        return request.max_wait.seconds, request.total_wait.seconds

    busy = Shed(poll_after={"seconds": 1})
    assert call(0) == (10, 100) and wait.continues(Shed(queued=True))
    assert call(10) == (10, 90) and not wait.continues(busy)
    assert call(89) == (11, 0) and not wait.continues(busy)
    wait = Wait(math.inf)
    assert call(0) == (10, 366 * 86400)
