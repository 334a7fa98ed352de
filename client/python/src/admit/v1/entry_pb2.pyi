import datetime

from admit.v1 import permit_pb2 as _permit_pb2
from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class EntryState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ENTRY_STATE_UNSPECIFIED: _ClassVar[EntryState]
    ENTRY_STATE_QUEUED: _ClassVar[EntryState]
    ENTRY_STATE_CLAIMED: _ClassVar[EntryState]
    ENTRY_STATE_DEAD: _ClassVar[EntryState]

class CatchUp(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CATCH_UP_UNSPECIFIED: _ClassVar[CatchUp]
    CATCH_UP_OLDEST: _ClassVar[CatchUp]
    CATCH_UP_LATEST: _ClassVar[CatchUp]
ENTRY_STATE_UNSPECIFIED: EntryState
ENTRY_STATE_QUEUED: EntryState
ENTRY_STATE_CLAIMED: EntryState
ENTRY_STATE_DEAD: EntryState
CATCH_UP_UNSPECIFIED: CatchUp
CATCH_UP_OLDEST: CatchUp
CATCH_UP_LATEST: CatchUp

class EntrySpec(_message.Message):
    __slots__ = ("tenant", "key", "category", "route", "group", "due_at", "due_in", "max_attempts", "every", "cadence", "dedupe", "rerun", "cost", "costs", "deadline_at", "deadline_in", "lock_key", "keys", "ordered", "max_hold", "catch_up")
    class CostsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    class KeysEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    TENANT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    CATEGORY_FIELD_NUMBER: _ClassVar[int]
    ROUTE_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    DUE_AT_FIELD_NUMBER: _ClassVar[int]
    DUE_IN_FIELD_NUMBER: _ClassVar[int]
    MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    EVERY_FIELD_NUMBER: _ClassVar[int]
    CADENCE_FIELD_NUMBER: _ClassVar[int]
    DEDUPE_FIELD_NUMBER: _ClassVar[int]
    RERUN_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    COSTS_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_AT_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_IN_FIELD_NUMBER: _ClassVar[int]
    LOCK_KEY_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    ORDERED_FIELD_NUMBER: _ClassVar[int]
    MAX_HOLD_FIELD_NUMBER: _ClassVar[int]
    CATCH_UP_FIELD_NUMBER: _ClassVar[int]
    tenant: str
    key: str
    category: str
    route: str
    group: str
    due_at: _timestamp_pb2.Timestamp
    due_in: _duration_pb2.Duration
    max_attempts: int
    every: _duration_pb2.Duration
    cadence: str
    dedupe: bool
    rerun: bool
    cost: int
    costs: _containers.ScalarMap[str, int]
    deadline_at: _timestamp_pb2.Timestamp
    deadline_in: _duration_pb2.Duration
    lock_key: str
    keys: _containers.ScalarMap[str, str]
    ordered: bool
    max_hold: _duration_pb2.Duration
    catch_up: CatchUp
    def __init__(self, tenant: _Optional[str] = ..., key: _Optional[str] = ..., category: _Optional[str] = ..., route: _Optional[str] = ..., group: _Optional[str] = ..., due_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., due_in: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., max_attempts: _Optional[int] = ..., every: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., cadence: _Optional[str] = ..., dedupe: _Optional[bool] = ..., rerun: _Optional[bool] = ..., cost: _Optional[int] = ..., costs: _Optional[_Mapping[str, int]] = ..., deadline_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., deadline_in: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., lock_key: _Optional[str] = ..., keys: _Optional[_Mapping[str, str]] = ..., ordered: _Optional[bool] = ..., max_hold: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., catch_up: _Optional[_Union[CatchUp, str]] = ...) -> None: ...

class Claim(_message.Message):
    __slots__ = ("permit", "key", "category", "route", "group", "due_at", "attempt", "catch_up", "batch", "cost", "costs", "stated_max_attempts")
    class CostsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    PERMIT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    CATEGORY_FIELD_NUMBER: _ClassVar[int]
    ROUTE_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    DUE_AT_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    CATCH_UP_FIELD_NUMBER: _ClassVar[int]
    BATCH_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    COSTS_FIELD_NUMBER: _ClassVar[int]
    STATED_MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    permit: _permit_pb2.Permit
    key: str
    category: str
    route: str
    group: str
    due_at: _timestamp_pb2.Timestamp
    attempt: int
    catch_up: bool
    batch: int
    cost: int
    costs: _containers.ScalarMap[str, int]
    stated_max_attempts: int
    def __init__(self, permit: _Optional[_Union[_permit_pb2.Permit, _Mapping]] = ..., key: _Optional[str] = ..., category: _Optional[str] = ..., route: _Optional[str] = ..., group: _Optional[str] = ..., due_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., attempt: _Optional[int] = ..., catch_up: _Optional[bool] = ..., batch: _Optional[int] = ..., cost: _Optional[int] = ..., costs: _Optional[_Mapping[str, int]] = ..., stated_max_attempts: _Optional[int] = ...) -> None: ...

class Entry(_message.Message):
    __slots__ = ("tenant", "key", "category", "lane", "route", "group", "state", "due_at", "first_due_at", "attempts", "max_attempts", "every", "cadence", "history", "died_at", "dedupe", "rerun_pending", "cost", "costs", "deadline_at", "lock_key", "keys", "ordered", "max_hold", "catch_up", "fence", "worker_id", "group_paused", "claimed_at", "stops_order", "successors", "stopped_by", "throttles", "snoozed")
    class CostsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    class KeysEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    TENANT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    CATEGORY_FIELD_NUMBER: _ClassVar[int]
    LANE_FIELD_NUMBER: _ClassVar[int]
    ROUTE_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    DUE_AT_FIELD_NUMBER: _ClassVar[int]
    FIRST_DUE_AT_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    EVERY_FIELD_NUMBER: _ClassVar[int]
    CADENCE_FIELD_NUMBER: _ClassVar[int]
    HISTORY_FIELD_NUMBER: _ClassVar[int]
    DIED_AT_FIELD_NUMBER: _ClassVar[int]
    DEDUPE_FIELD_NUMBER: _ClassVar[int]
    RERUN_PENDING_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    COSTS_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_AT_FIELD_NUMBER: _ClassVar[int]
    LOCK_KEY_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    ORDERED_FIELD_NUMBER: _ClassVar[int]
    MAX_HOLD_FIELD_NUMBER: _ClassVar[int]
    CATCH_UP_FIELD_NUMBER: _ClassVar[int]
    FENCE_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    GROUP_PAUSED_FIELD_NUMBER: _ClassVar[int]
    CLAIMED_AT_FIELD_NUMBER: _ClassVar[int]
    STOPS_ORDER_FIELD_NUMBER: _ClassVar[int]
    SUCCESSORS_FIELD_NUMBER: _ClassVar[int]
    STOPPED_BY_FIELD_NUMBER: _ClassVar[int]
    THROTTLES_FIELD_NUMBER: _ClassVar[int]
    SNOOZED_FIELD_NUMBER: _ClassVar[int]
    tenant: str
    key: str
    category: str
    lane: str
    route: str
    group: str
    state: EntryState
    due_at: _timestamp_pb2.Timestamp
    first_due_at: _timestamp_pb2.Timestamp
    attempts: int
    max_attempts: int
    every: _duration_pb2.Duration
    cadence: str
    history: _containers.RepeatedCompositeFieldContainer[Attempt]
    died_at: _timestamp_pb2.Timestamp
    dedupe: bool
    rerun_pending: bool
    cost: int
    costs: _containers.ScalarMap[str, int]
    deadline_at: _timestamp_pb2.Timestamp
    lock_key: str
    keys: _containers.ScalarMap[str, str]
    ordered: bool
    max_hold: _duration_pb2.Duration
    catch_up: CatchUp
    fence: int
    worker_id: str
    group_paused: bool
    claimed_at: _timestamp_pb2.Timestamp
    stops_order: bool
    successors: int
    stopped_by: str
    throttles: int
    snoozed: bool
    def __init__(self, tenant: _Optional[str] = ..., key: _Optional[str] = ..., category: _Optional[str] = ..., lane: _Optional[str] = ..., route: _Optional[str] = ..., group: _Optional[str] = ..., state: _Optional[_Union[EntryState, str]] = ..., due_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., first_due_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., attempts: _Optional[int] = ..., max_attempts: _Optional[int] = ..., every: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., cadence: _Optional[str] = ..., history: _Optional[_Iterable[_Union[Attempt, _Mapping]]] = ..., died_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., dedupe: _Optional[bool] = ..., rerun_pending: _Optional[bool] = ..., cost: _Optional[int] = ..., costs: _Optional[_Mapping[str, int]] = ..., deadline_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., lock_key: _Optional[str] = ..., keys: _Optional[_Mapping[str, str]] = ..., ordered: _Optional[bool] = ..., max_hold: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., catch_up: _Optional[_Union[CatchUp, str]] = ..., fence: _Optional[int] = ..., worker_id: _Optional[str] = ..., group_paused: _Optional[bool] = ..., claimed_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., stops_order: _Optional[bool] = ..., successors: _Optional[int] = ..., stopped_by: _Optional[str] = ..., throttles: _Optional[int] = ..., snoozed: _Optional[bool] = ...) -> None: ...

class Attempt(_message.Message):
    __slots__ = ("number", "outcome", "ended_at", "worker_id", "failure_code")
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    ENDED_AT_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    FAILURE_CODE_FIELD_NUMBER: _ClassVar[int]
    number: int
    outcome: _permit_pb2.Outcome
    ended_at: _timestamp_pb2.Timestamp
    worker_id: str
    failure_code: str
    def __init__(self, number: _Optional[int] = ..., outcome: _Optional[_Union[_permit_pb2.Outcome, str]] = ..., ended_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., worker_id: _Optional[str] = ..., failure_code: _Optional[str] = ...) -> None: ...

class PausedGroup(_message.Message):
    __slots__ = ("tenant", "group", "queued")
    TENANT_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    QUEUED_FIELD_NUMBER: _ClassVar[int]
    tenant: str
    group: str
    queued: int
    def __init__(self, tenant: _Optional[str] = ..., group: _Optional[str] = ..., queued: _Optional[int] = ...) -> None: ...
