import asyncio
from datetime import date
from decimal import Decimal

import pytest
from programs import run, until

import admit


def test_usage(start_node, tmp_path, monkeypatch):
    (tmp_path / "usage.yaml").write_text("pools: [{name: llm, usage: {by: [model]}}, {name: plain}]")
    start_node("--policy-file", tmp_path / "usage.yaml")
    monkeypatch.setattr("admit._usage._PAGE_SIZE", 1)
    with admit.Client() as client:
        for model in ("small", "large", "large"):
            with client.permit("llm", "acme", keys={"model": model}) as permit:
                permit.set_actual_costs({"input": 7, "money": 100_000})
        rows = client.usage("llm", tenant="acme", by=["model"], from_date=date(2020, 1, 1))
        assert [(r.group["model"], r.done, r.meters["input"], r.money) for r in rows] == [
            ("large", 2, 14, Decimal("0.20")),
            ("small", 1, 7, Decimal("0.10")),
        ]
        assert client.usage("llm", to_date="2020-01") == []
        with pytest.raises(admit.RpcError, match="add `usage: "):
            client.usage("plain")

    async def total():
        async with admit.AsyncClient() as client:
            return await client.usage("llm", from_date="2020-01")

    assert [r.grants for r in asyncio.run(total())] == [3]


def test_money():
    amounts = [admit.money(units) for units in (50, 2.01, "49.99", Decimal("0.000001"))]
    assert amounts == [50_000_000, 2_010_000, 49_990_000, 1]
    for units in ("$5", float("nan"), float("inf")):
        with pytest.raises(ValueError, match="expected an amount"):
            admit.money(units)


def test_what_an_expired_permit_reserved_is_estimated(start_node, tmp_path):
    (tmp_path / "usage.yaml").write_text("pools: [{name: llm, usage: {}}]")
    start_node("--policy-file", tmp_path / "usage.yaml")
    run("admitctl", "acquire", "llm", "--tenant=acme", "--cost=3", "--money=0.25", "--ttl=1s")
    with admit.Client() as client:
        client.take("llm", "acme", costs={"money": 1})
        until(lambda: client.usage("llm", from_date="2020-01")[0].expired)
        [row] = client.usage("llm", from_date="2020-01")
    assert (row.cost, row.estimated_cost, row.estimated_meters) == (4, 3, {"money": 250_000})
