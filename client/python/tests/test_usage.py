import asyncio
from datetime import date
from decimal import Decimal

import pytest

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
