"""Keyword options. The type annotations are also enforced at run time."""

import re
from collections.abc import Mapping
from datetime import datetime, timedelta
from functools import cache
from os import PathLike
from typing import Any, Protocol, TypedDict, get_args, get_origin, get_type_hints, runtime_checkable

Duration = int | float | timedelta
"""A number of seconds, or a timedelta."""

_MAX_NAMES = 32
_NAME = re.compile(r"[A-Za-z0-9._-]{1,64}")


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
    session: bool


class TakeOptions(TypedDict, total=False):
    category: str | None
    cost: int | None
    costs: Mapping[str, int] | None
    keys: Mapping[str, str] | None
    report_limits: bool
    wait: Duration
    backlog: int | None


class PermitOptions(TakeOptions, total=False):
    ttl: Duration | None
    lock_key: str | None
    dedupe_key: str | None
    worker_id: str | None
    max_hold: Duration | None


class JobOptions(TypedDict, total=False):
    category: str | None
    route: str | None
    group: str | None
    due_at: datetime | None
    due_in: Duration | None
    max_attempts: int | None
    cost: int | None
    costs: Mapping[str, int] | None
    deadline_at: datetime | None
    deadline_in: Duration | None
    lock_key: str | None
    keys: Mapping[str, str] | None
    ordered: bool
    max_hold: Duration | None


class ScheduleOptions(JobOptions, total=False):
    every: Duration | None
    catch_up: str | None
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
    max_hold: Duration | None
    worker_id: str | None
    stop: Event | None
    drain_timeout: Duration | None


class PublishOptions(TypedDict, total=False):
    tenant: str | None
    key: str | None
    id: str | None


class EventSpec(PublishOptions):
    """One item of publish_many."""

    type: str


class WatchOptions(TypedDict, total=False):
    types: list[str] | tuple[str, ...] | None
    tenant: str | None
    consumer: str | None
    from_offset: int | None
    from_start: bool
    stop: Event | None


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


def check_tokens(name: str, value: int) -> None:
    check_type(name, value, int)
    if not 0 <= value <= 2**53:
        raise ValueError(f"{name} must be from 0 to 2^53, got {value}")


def named(name: str, values: Mapping[str, Any], kind: type) -> dict[str, Any]:
    """Check and copy tokens or strings by the name of a meter, bucket or key."""
    check_type(name, values, Mapping)
    if len(values) > _MAX_NAMES:
        raise ValueError(f"{name} must have at most {_MAX_NAMES} names, got {len(values)}")
    for key, value in values.items():
        check_type(f"a name in {name}", key, str)
        if not _NAME.fullmatch(key):
            raise ValueError(f"a name in {name} must be 1 to 64 of A-Z a-z 0-9 . _ -, got {key!r}")
        if kind is int:
            check_tokens(f"{name}[{key!r}]", value)
        else:
            check_type(f"{name}[{key!r}]", value, kind)
    return dict(values)


@cache
def _types(schema: type) -> dict[str, tuple[type, ...]]:
    return {
        name: tuple(get_origin(t) or t for t in get_args(hint) or (hint,))
        for name, hint in get_type_hints(schema).items()
    }


def parse(schema: type, options: Mapping[str, Any], **names: str) -> dict[str, Any]:
    """Check options and required strings, and merge them. None is dropped and durations become seconds."""
    for name, text in names.items():
        if type(text) is not str:
            check_type(name, text, str)
    fields: dict[str, Any] = names
    if not options:
        return fields
    known = _types(schema)
    for name, value in options.items():
        if name not in known:
            raise TypeError(f"unknown option {name!r}; use one of: {', '.join(known)}")
        if type(value) not in known[name]:
            check_type(name, value, *known[name])
        if isinstance(value, datetime) and value.utcoffset() is None:
            raise ValueError(f"{name} {value} has no time zone; set tzinfo, or call astimezone() for local time")
        if Mapping in known[name] and value is not None:
            fields[name] = named(name, value, str if name == "keys" else int)
        elif value is not None:
            fields[name] = seconds(name, value) if timedelta in known[name] else value
    return fields


def for_proto(fields: dict[str, Any]) -> dict[str, Any]:
    """Convert parsed durations in place to the type that protobuf accepts."""
    for name in ("ttl", "due_in", "every", "deadline_in", "max_hold"):
        if name in fields:
            try:
                fields[name] = timedelta(seconds=fields[name])
            except OverflowError:
                raise ValueError(f"{name} of {fields[name]} seconds is too long") from None
    return fields
