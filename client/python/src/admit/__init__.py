"""Client for admit: rate limits, concurrency limits and fair scheduling."""

from ._async_client import AsyncClient
from ._client import Client
from ._errors import (
    AdmitError,
    Dead,
    EventsExpired,
    LeaseLost,
    NothingFound,
    NotStarted,
    RpcError,
    ShedError,
    Throttled,
)
from ._events import Event
from ._job import Job
from ._limits import BucketLimit
from ._options import Entry, EventSpec
from ._permit import Claim, Permit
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
    "Client",
    "Dead",
    "Entry",
    "Event",
    "EventSpec",
    "EventsExpired",
    "Exempt",
    "Job",
    "LeaseLost",
    "NotStarted",
    "NothingFound",
    "Permit",
    "Quota",
    "Refusal",
    "RpcError",
    "ShedError",
    "Throttled",
    "Usage",
    "money",
]
