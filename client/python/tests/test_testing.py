"""The helpers for users' tests, and what an application meets: outages and gevent."""

import asyncio
import sys

import pytest
from programs import TESTS, run, save_examples

import admit
from admit.asgi import AdmitMiddleware
from admit.testing import make_claim, shed_error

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
    assert "2 passed" in run(sys.executable, "-m", "pytest", "test_mail.py", cwd=tmp_path)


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
