"""The helpers for users' tests, and what an application meets: outages and gevent."""

import asyncio
import sys
from datetime import timedelta

import pytest
from programs import TESTS, run, save_examples

import admit
from admit.asgi import AdmitMiddleware
from admit.testing import Report, make_claim, reported, shed_error

pytestmark = pytest.mark.slow("starts other test runs")

ONE_TOKEN = """
pools:
- name: email
  buckets:
  - {name: provider, scope: POOL, capacity: 1, refill: 1, period: 1h}
  - {name: per-user, scope: KEY, key: user, capacity: 1, refill: 1, period: 1h}
"""


def test_node_keeps_its_state_over_an_outage(admit_node, monkeypatch):
    with monkeypatch.context() as production:
        production.setenv("ADMIT_CA_CERT", "no-such-file")
        production.setenv("ADMIT_TOKEN_FILE", "no-such-file")
        node = admit_node(ONE_TOKEN)
    node.client.take("email", "acme")
    node.stop()
    with admit.Client(node.address, retry_for=0) as hurried, pytest.raises(admit.RpcError, match="UNAVAILABLE"):
        hurried.take("email", "acme")
    node.restart()
    with pytest.raises(admit.ShedError, match="POOL_RATE"):
        node.client.take("email", "acme", wait=0)


def test_advance_reaches_a_waiting_request(admit_node):
    node = admit_node(ONE_TOKEN)
    node.client.take("email", "acme")

    async def main():
        async with admit.AsyncClient(node.address) as client:
            waiting = asyncio.create_task(client.take("email", "acme", wait=7200))
            await asyncio.sleep(0.2)  # it is granted whether or not it is queued by then
            await asyncio.to_thread(node.advance, 3600)
            await asyncio.wait_for(waiting, 60)

    asyncio.run(main())


def test_advance_errors_name_the_cause(admit_node):
    node = admit_node(ONE_TOKEN)
    with pytest.raises(ValueError, match="duration must be 0 or more"):
        node.advance(-1)
    with pytest.raises(admit.AdmitError, match="at most 100 years"):
        node.advance(timedelta(days=40_000))
    node.stop()
    with pytest.raises(admit.AdmitError, match="call restart first"):
        node.advance(1)


def test_a_listed_job_has_its_keys(admit_node):
    client = admit_node(ONE_TOKEN).client
    client.schedule("email", "acme", "welcome", keys={"user": "ann"})
    assert [job.keys for job in set(client.list_jobs("email"))] == [{"user": "ann"}]


def test_reported_has_all_that_a_handler_sets():
    claim, error = make_claim("job"), OSError()
    assert reported(claim) == Report()
    claim.set_done()
    claim.fail(error)
    claim.set_next_run(60)
    claim.set_actual_cost(0)
    claim.set_actual_costs({"input": 2})
    claim.set_observed({"provider": 3})
    claim.set_unbilled()
    claim.set_overloaded()
    claim.set_failure_code("smtp")
    assert reported(claim) == Report(
        done=True,
        error=error,
        next_run=timedelta(minutes=1),
        actual_cost=0,
        actual_costs={"input": 2},
        observed={"provider": 3},
        unbilled=True,
        overloaded=True,
        failure_code="smtp",
    )


def test_start_errors_name_the_cause(admit_node, monkeypatch):
    with pytest.raises(admit.AdmitError, match="max_activ"):
        admit_node("pools: [{name: email, max_activ: 1}]")
    monkeypatch.setenv("ADMITD", "no-such-program")
    with pytest.raises(admit.AdmitError, match="set ADMITD"):
        admit_node(ONE_TOKEN)


def test_plain_values():
    error = shed_error("POOL_RATE", 1.5)
    assert (str(error), error.retry_after, shed_error("BLOCKED").retry_after) == ("not admitted: POOL_RATE", 1.5, None)
    with pytest.raises(ValueError, match="POOL_RAT'"):
        shed_error("POOL_RAT")
    claim = make_claim("welcome", tenant="acme", attempt=2, costs={"input": 3})
    claim.check()
    assert (claim.key, claim.tenant, claim.attempt, claim.cost, claim.costs) == ("welcome", "acme", 2, 1, {"input": 3})


def test_a_waiting_greenlet_does_not_block_the_others(admit_node):
    node = admit_node("pools: [{name: one, max_active: 1, permit_ttl: 1h}]")
    assert run(sys.executable, TESTS / "greenlets.py", node.address) == "first\nsecond\n"


def test_guide(tmp_path):
    save_examples("docs/guides/testing.md", tmp_path)
    assert "4 passed" in run(sys.executable, "-m", "pytest", "test_mail.py", cwd=tmp_path)


@pytest.mark.parametrize(
    ("key", "fail_open", "status"),
    [("u" * 2000, True, 400), ("\udcff", True, 400), ("u", True, 200), ("u", False, 503)],
)
def test_middleware_without_admit(admit_node, key, fail_open, status):
    node = admit_node(ONE_TOKEN)
    node.stop()
    assert request(node, key, fail_open=fail_open, timeout=0.1) == status


def test_middleware_responds_when_its_lease_is_lost(admit_node):
    node = admit_node(ONE_TOKEN)

    async def outage():
        node.stop()
        await asyncio.sleep(60)

    assert request(node, "u", outage, ttl=2, timeout=2) == 503


def request(node, key, work=None, **options):
    async def app(scope, receive, send):
        if work:
            await work()
        await send({"type": "http.response.start", "status": 200})

    async def main():
        sent = asyncio.Queue()
        async with admit.AsyncClient(node.address) as client:
            settings = {"client": client, "pool": "email", "tenant": lambda _: "acme", "keys": {"user": key}}
            await AdmitMiddleware(app, **settings, **options)({"type": "http"}, None, sent.put)
        return sent.get_nowait()["status"]

    return asyncio.run(main())
