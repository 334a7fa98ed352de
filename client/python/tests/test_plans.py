import asyncio
import json
import sys
from dataclasses import asdict
from datetime import UTC, datetime, timedelta
from uuid import UUID

import pytest
from programs import TESTS, run, until

import admit


@pytest.fixture
def node(start_node):
    return start_node("--policy-file", TESTS / "plans.yaml")


def test_quota(client):
    with client.permit("api", "acme", cost=2, costs={"money": admit.money(0.5)}) as permit:
        quota = client.quota("api", "acme")
        permit.set_actual_cost(9)
    assert (quota.plan, quota.max_active, quota.active, quota.paused) == ("free", 2, 1, False)
    assert list(quota.buckets) == ["requests", "monthly", "spend"]
    requests, monthly, spend = quota.buckets.values()
    assert requests == admit.BucketQuota(5, 3, requests.resets_at, None, 1, 3600, False, False)
    assert round((requests.resets_at - datetime.now(UTC)) / timedelta(hours=1)) == 2
    assert monthly == admit.BucketQuota(100, 98, monthly.resets_at, "MONTH", None, None, False, False)
    assert monthly.resets_at.strftime("%d %T %Z") == "01 00:00:00 UTC"
    assert (spend.money, spend.capacity, spend.refill, spend.remaining // 10_000) == (True, 2_000_000, 250_000, 150)
    assert json.loads(json.dumps(asdict(quota), default=str))["buckets"]["monthly"]["remaining"] == 98

    run("admitctl", "tenant", "pause", "api", "acme")
    overdrawn = client.quota("api", "acme")
    assert (overdrawn.paused, overdrawn.buckets["requests"].remaining) == (True, 0)


def test_billing_period(client):
    def spend_in(month, top_up=0):
        start = datetime(2025, month, 17, tzinfo=UTC)
        client.set_billing_period("prepaid", 42, bucket="credit", start=start, top_up=admit.money(top_up))
        client.take("prepaid", "42", costs={"money": admit.money(1)})
        credit = client.quota("prepaid", 42).buckets["credit"]
        assert credit.money
        return credit.remaining / 1e6

    assert [spend_in(3), spend_in(3, 5), spend_in(3), spend_in(4), spend_in(3, 5)] == [1, 5, 4, 1, 0]
    client.set_quota("prepaid", 42, buckets={"credit": {"capacity": admit.money(10)}})
    assert spend_in(4, 1) == 8
    with pytest.raises(ValueError, match="no time zone"):
        client.set_billing_period("prepaid", 42, bucket="credit", start=datetime.fromisoformat("2025-05-17"))


def test_a_refunded_top_up(client):
    def capacity_after(**totals):
        client.set_billing_period("prepaid", 43, bucket="credit", start=datetime(2025, 3, 17, tzinfo=UTC), **totals)
        return client.quota("prepaid", 43).buckets["credit"].capacity

    base = capacity_after()
    assert [capacity_after(top_up=50, refunded=20), capacity_after(top_up=50)] == [base + 30, base + 30]
    with pytest.raises(admit.RpcError, match=r"at most top_up \(50\), got 51"):
        capacity_after(top_up=50, refunded=51)


def test_plan_and_own_limits(client):
    def limits():
        quota = client.quota("api", "acme")
        return quota.plan, quota.max_active, quota.buckets["monthly"].capacity, quota.buckets["monthly"].remaining

    client.take("api", "acme")
    client.set_quota("api", "acme", plan="pro")
    assert limits() == ("pro", None, 5000, 4999)
    client.set_quota("api", "acme", max_active=7, buckets={"monthly": {"capacity": 300}})
    client.set_quota("api", "acme", plan="free")
    assert limits() == ("free", 7, 300, 299)
    client.set_quota("api", "acme", plan="pro", clear=["max_active", "buckets.monthly"])
    assert limits() == ("pro", None, 5000, 4999)
    client.set_quota("api", "acme", clear=["plan"])
    assert limits() == ("free", 2, 100, 99)

    own = {"requests": {"blocked": True}, "spend": {"capacity": admit.money(50), "refill": 7, "period": 1.5}}
    client.set_quota("api", "acme", buckets=own)
    requests, _, spend = client.quota("api", "acme").buckets.values()
    assert (requests.blocked, requests.remaining, requests.resets_at) == (True, 0, None)
    assert (spend.capacity, spend.refill, spend.period) == (50_000_000, 7, 1.5)


@pytest.mark.parametrize("tenant", [42, UUID(int=0xABC)])
def test_async_client_fails_over_and_spells_tenants_as_text(node, tenant, free_port):
    async def main():
        async with admit.AsyncClient([f"127.0.0.1:{free_port}", node.address]) as client:
            await client.set_quota("api", tenant, plan="pro")
            return [(await client.quota("api", name)).plan for name in (tenant, str(tenant), "other")]

    assert asyncio.run(main()) == ["pro", "pro", "free"]


def test_bad_input_changes_nothing(client):
    for options, error, message in [
        ({"plan": "gold", "max_active": 9}, admit.RpcError, "gold"),
        ({"plan": ""}, ValueError, "for the default plan"),
        ({"plan": None}, admit.RpcError, "set or clear at least one"),
        ({"max_active": 0}, admit.RpcError, "max_active"),
        ({"buckets": {"shared": {"capacity": 1}}}, admit.RpcError, "shared"),
        ({"buckets": {"monthly": 5}}, TypeError, r"buckets\['monthly'\] must be Mapping"),
        ({"buckets": {"monthly": {"limit": 5}}}, TypeError, "unknown option 'limit'"),
        ({"buckets": {"monthly": {"blocked": False}}}, ValueError, "to unblock"),
        ({"clear": "plan"}, TypeError, "clear must be list"),
    ]:
        with pytest.raises(error, match=message):
            client.set_quota("api", "acme", **options)
    with pytest.raises(TypeError, match="tenant must be str, int or UUID, got bool"):
        client.quota("api", True)
    assert client.quota("api", "acme").max_active == 2


def test_a_sidecar_only_reads(node, spawn, tmp_path):
    spawn("admitd", "sidecar", f"--listen=unix:{tmp_path}/s", f"--upstream={node.address}", "--http-addr=")
    until((tmp_path / "s").exists)
    with admit.Client(f"unix:{tmp_path}/s") as client:
        assert client.quota("api", "acme").plan == "free"
        with pytest.raises(admit.RpcError, match=r"a sidecar.*connect to the cluster's nodes"):
            client.set_quota("api", "acme", plan="pro")


def test_roles(start_node, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    run("admitctl", "certs", "init", "node=127.0.0.1", "--dir=.")
    roles = ("dispatcher", "admin")
    tokens = [run("admitctl", "token", "new", role, "--role", role, "--file=tokens").strip() for role in roles]
    start_node(
        "--tls-cert=node.crt", "--tls-key=node.key", "--tokens-file=tokens", "--policy-file", TESTS / "plans.yaml"
    )
    with (
        admit.Client(ca_cert="ca.crt", token=tokens[0]) as app,
        admit.Client(ca_cert="ca.crt", token=tokens[1]) as admin,
    ):
        with pytest.raises(admit.RpcError, match=r"PERMISSION_DENIED.*admin"):
            app.set_quota("api", "acme", plan="pro")
        admin.set_quota("api", "acme", plan="pro")
        assert app.quota("api", "acme").plan == "pro"


def test_the_messages_are_not_imported_with_the_package():
    assert "policy" not in run(
        sys.executable, "-c", "import admit, sys; print([m for m in sys.modules if 'admit' in m])"
    )
