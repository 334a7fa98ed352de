"""What e2e/conformance cannot show of docs/reference/permits.md."""

import threading
import time

import pytest
from programs import entries

import admit
from admit._outcome import left_to_expire, outcome_fields
from admit.testing import make_claim
from admit.v1 import permit_pb2 as pb
from admit.v1.admission_service_pb2 import RenewResult


def test_a_block_that_finishes_after_max_hold_raises_nothing(client: admit.Client) -> None:
    with client.permit("jobs", "acme", max_hold=4):
        time.sleep(4.2)


def test_a_request_to_stop_on_one_claim_keeps_the_whole_batch(client: admit.Client) -> None:
    stop = threading.Event()

    def handler(claims: list[admit.Claim]) -> None:
        stop.set()
        claims[0].lost.wait(60)
        claims[1].set_done()

    client.schedule_many("batches", [{"tenant": "acme", "key": key, "max_attempts": 1} for key in "abc"])
    client.work_batches("batches", handler, stop=stop, drain_timeout=0)
    assert set(entries("due", "batches")) == {"a", "c"}


@pytest.mark.parametrize("older_cluster", [False, True])
def test_max_hold_counts_after_an_earlier_request_to_stop(older_cluster: bool) -> None:
    claim = make_claim("job")
    claim._ask_to_stop("DRAINED")
    renewal = RenewResult(at_max_hold=True) if older_cluster else RenewResult(hold_left={"seconds": 1})
    renewal.result = pb.LEASE_RESULT_RENEWED
    claim._renewed(renewal, time.monotonic() - 2)
    with pytest.raises(admit.LeaseLost, match="DRAINED"):
        claim.check()
    claim._outcome = outcome_fields(claim, None, None)
    assert claim._outcome["stop_reason"] == pb.STOP_REASON_MAX_HOLD
    assert claim._grace_from <= time.monotonic()
    assert left_to_expire(claim) == older_cluster


def test_only_the_late_costs_that_fail_are_reported(client: admit.Client, caplog: pytest.LogCaptureFixture) -> None:
    permits = []
    for _ in range(5):
        with client.permit("jobs", "acme") as permit:
            permits.append(permit)
    permits[2].token = "unknown"
    for permit in permits:
        permit.set_actual_cost(7)
    client.close()
    assert caplog.text.count("was not charged") == 1
    permit._released_at -= 601
    with pytest.raises(admit.AdmitError, match="set it within 600 s"):
        permit.set_actual_cost(8)
