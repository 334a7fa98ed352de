"""Keyword options. The type annotations are also enforced at run time."""

from collections.abc import Mapping
from datetime import datetime, timedelta
from functools import cache
from os import PathLike
from typing import Any, Protocol, TypedDict, get_args, get_origin, get_type_hints, runtime_checkable

Duration = int | float | timedelta
"""A number of seconds, or a timedelta."""


@runtime_checkable
class Event(Protocol):
    """A threading, multiprocessing or asyncio event."""

    def is_set(self) -> bool: ...


class ClientOptions(TypedDict, total=False):
    tls: bool
    ca_cert: str | PathLike[str] | None
    cert: str | PathLike[str] | None
    cert_key: str | PathLike[str] | None
    token: str | None
    token_file: str | PathLike[str] | None
    retry_for: Duration


class TakeOptions(TypedDict, total=False):
    category: str | None
    cost: int | None
    wait: Duration
    backlog: int | None


class PermitOptions(TakeOptions, total=False):
    ttl: Duration | None
    lock_key: str | None
    dedupe_key: str | None
    worker_id: str | None


class JobOptions(TypedDict, total=False):
    category: str | None
    route: str | None
    group: str | None
    due_at: datetime | None
    due_in: Duration | None
    max_attempts: int | None


class ScheduleOptions(JobOptions, total=False):
    every: Duration | None
    cadence: str | None
    dedupe: bool
    rerun: bool


class Entry(ScheduleOptions):
    """One item of schedule_many."""

    tenant: str
    key: str


class WorkOptions(TypedDict, total=False):
    lanes: list[str] | tuple[str, ...] | None
    ttl: Duration | None
    worker_id: str | None
    stop: Event | None
    drain_timeout: Duration | None


def check_type(name: str, value: object, *types: type) -> None:
    if not isinstance(value, types) or (isinstance(value, bool) and bool not in types):
        expected = " or ".join(t.__name__ for t in types if t is not type(None))
        shown = type(value).__name__ if name == "token" else repr(value)
        raise TypeError(f"{name} must be {expected}, got {shown}")


def seconds(name: str, value: Duration) -> float:
    check_type(name, value, int, float, timedelta)
    result = value.total_seconds() if isinstance(value, timedelta) else value
    if not result >= 0:  # also catches NaN
        raise ValueError(f"{name} must be 0 or more seconds, got {value!r}")
    return result


@cache
def _types(schema: type) -> dict[str, tuple[type, ...]]:
    return {
        name: tuple(get_origin(t) or t for t in get_args(hint) or (hint,))
        for name, hint in get_type_hints(schema).items()
    }


def parse(schema: type, options: Mapping[str, Any], **names: str) -> dict[str, Any]:
    """Check options and required strings, and merge them. None is dropped and durations become seconds."""
    for name, text in names.items():
        check_type(name, text, str)
    fields: dict[str, Any] = names
    known = _types(schema)
    for name, value in options.items():
        if name not in known:
            raise TypeError(f"unknown option {name!r}; use one of: {', '.join(known)}")
        check_type(name, value, *known[name])
        if isinstance(value, datetime) and value.utcoffset() is None:
            raise ValueError(f"{name} {value} has no time zone; set tzinfo, or call astimezone() for local time")
        if value is not None:
            fields[name] = seconds(name, value) if timedelta in known[name] else value
    return fields


def for_proto(fields: dict[str, Any]) -> dict[str, Any]:
    """Convert parsed durations in place to the type that protobuf accepts."""
    for name in ("ttl", "due_in", "every"):
        if name in fields:
            try:
                fields[name] = timedelta(seconds=fields[name])
            except OverflowError:
                raise ValueError(f"{name} of {fields[name]} seconds is too long") from None
    return fields
