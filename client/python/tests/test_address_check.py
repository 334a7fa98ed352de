"""The first call and the end of a conflict. e2e/conformance has the cases with real nodes."""

import asyncio
import math
import threading

import pytest

from admit import RpcError, _address_check
from admit._address_check import AddressCheck


def verify(check: AddressCheck) -> None:
    asyncio.run(asyncio.wait_for(check.verify(object(), asyncio.sleep, math.inf), 30))


def test_two_clusters_are_refused_from_the_first_call_until_one_stops(monkeypatch: pytest.MonkeyPatch) -> None:
    for name, seconds in {"_GRACE": 60, "_TIMEOUT": 60, "_INTERVAL": 0.01}.items():
        monkeypatch.setattr(_address_check, name, seconds)
    clusters = {"a:1": "one", "b:1": "two", "released:1": ""}
    check = AddressCheck(list(clusters), lambda address, _: clusters.get(address))
    with pytest.raises(RpcError, match="a:1 and b:1 belong to different clusters"):
        verify(check)
    del clusters["b:1"]
    assert check._running.acquire(timeout=30)
    verify(check)


def test_the_first_call_does_not_wait_for_a_frozen_node(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_address_check, "_TIMEOUT", 60)
    thawed = threading.Event()
    check = AddressCheck(["a:1", "frozen:1"], lambda to, limit: "one" if to == "a:1" or thawed.wait(limit) else None)
    verify(check)
    assert check._running.locked()
    thawed.set()
