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
from ._limits import BucketLimit
from ._options import Entry, EventSpec
from ._permit import Claim, Permit
from ._usage import Usage, money

__all__ = [
    "AdmitError",
    "AsyncClient",
    "BucketLimit",
    "Claim",
    "Client",
    "Dead",
    "Entry",
    "Event",
    "EventSpec",
    "EventsExpired",
    "LeaseLost",
    "NotStarted",
    "NothingFound",
    "Permit",
    "RpcError",
    "ShedError",
    "Throttled",
    "Usage",
    "money",
]
