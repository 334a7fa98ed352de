"""What the applications share of the contract in ../doc.go. Headers are a mapping with lower-case names."""

import asyncio
import os
import time
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any
from uuid import UUID

import admit

OPTIONS: dict[str, Any] = {
    "pool": "api",
    "fail_open": True,
    "timeout": int(os.environ["TIMEOUT_MS"]) / 1000,
    "refund_status": lambda status: status == 503,
}
RATE_OPTIONS: dict[str, Any] = {**OPTIONS, "rate_only": True}
QUIET_OPTIONS: dict[str, Any] = {**RATE_OPTIONS, "rate_limit_headers": False}
ROUTE_OPTIONS: dict[str, Any] = {**RATE_OPTIONS, "cost": 2}
LARGE = b"." * (256 << 10)
CHUNKS = (b"one", b"two")
_TYPES: dict[str, Any] = {"str": str, "int": int, "uuid": UUID, "float": float, "bool": bool}
_TYPES |= {"none": lambda _: None, "empty": lambda _: ""}


def tenant(headers: Any) -> Any:
    name = headers.get("x-tenant")
    return admit.EXEMPT if name is None else _TYPES[headers.get("x-tenant-type", "str")](name)


def explain(headers: Any, refusal: admit.Refusal, response: Any, status_argument: str = "status") -> Any:
    text = f"{refusal.kind} {refusal.limit} {int(refusal.resets_in or 0)}"
    return response(text, **{status_argument: 402}) if "x-explain" in headers else None


def request_options(headers: Any) -> Any:
    user = headers.get("x-user")
    return {"wait": float(headers.get("x-wait", 0)), "keys": {"user": user} if user else None}


def _looks(headers: Any) -> Iterator[None]:
    file = Path(os.environ["HOLD_DIR"], headers["x-hold"])
    file.touch()
    while file.exists():
        yield


def stream(headers: Any) -> Iterator[bytes]:
    for _ in _looks(headers):
        yield b"."
        time.sleep(0.01)
    yield b"end"


def hold(headers: Any) -> None:
    for _ in _looks(headers):
        time.sleep(0.01)


async def async_stream(headers: Any) -> AsyncIterator[bytes]:
    for _ in _looks(headers):
        yield b"."
        await asyncio.sleep(0.01)
    yield b"end"


async def async_hold(headers: Any) -> None:
    for _ in _looks(headers):
        await asyncio.sleep(0.01)
