"""Client for admit: rate limits, concurrency limits and fair scheduling."""

from ._async_client import AsyncClient
from ._claims import Claimed
from ._client import Client
from ._delete_tenant import TenantData
from ._errors import (
    AdmitError,
    Dead,
    EventsExpired,
    LeaseLost,
    NothingFound,
    NotStarted,
    RpcError,
    ScheduleError,
    ShedError,
    Snooze,
    Throttled,
)
from ._events import Event
from ._job import Job
from ._job_sets import Group, ListedJob
from ._limits import BucketLimit
from ._options import Entry, EventSpec
from ._permit import Claim, Grant, Permit
from ._quota import BucketQuota, BucketSettings, Quota
from ._rejection import Refusal
from ._tenant import EXEMPT, Exempt
from ._usage import Usage, money

__all__ = [
    "EXEMPT",
    "AdmitError",
    "AsyncClient",
    "BucketLimit",
    "BucketQuota",
    "BucketSettings",
    "Claim",
    "Claimed",
    "Client",
    "Dead",
    "Entry",
    "Event",
    "EventSpec",
    "EventsExpired",
    "Exempt",
    "Grant",
    "Group",
    "Job",
    "LeaseLost",
    "ListedJob",
    "NotStarted",
    "NothingFound",
    "Permit",
    "Quota",
    "Refusal",
    "RpcError",
    "ScheduleError",
    "ShedError",
    "Snooze",
    "TenantData",
    "Throttled",
    "Usage",
    "money",
]
