"""Claiming due jobs once, for a dispatcher that runs on its own timer."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, NoReturn

from ._errors import NothingFound, NotStarted, as_ordinary
from ._leases import Leases
from ._options import ClaimOptions, check_type, for_proto, parse
from ._permit import Claim, start_batch
from ._renewer import MAX_BATCH
from ._worker import process_name
from .v1.admission_service_pb2 import NextDueRequest
from .v1.shedding_pb2 import Shedding


@dataclass(frozen=True)
class Claimed:
    """The result of `claim`."""

    claims: tuple[Claim, ...]  #: In fair order. Empty if no job can start.
    shedding: Shedding  #: The state of the lanes, and the tenants whose due jobs a limit holds back.


async def claim(leases: Leases, pool: str, size: int, options: Mapping[str, Any]) -> Claimed:
    """Claim jobs without waiting, and start renewing them."""
    check_type("size", size, int)
    if not 1 <= size <= MAX_BATCH:
        raise ValueError(f"size must be from 1 to {MAX_BATCH}, got {size}")
    request = NextDueRequest(max_items=size, batch=True, **for_proto(parse(ClaimOptions, options, pool=pool)))
    request.worker_id = request.worker_id or process_name()
    request.request_id = leases.rpc.ids.for_retries(0)
    response, sent = await leases.rpc.call(request)
    claims = [Claim(message, response.shedding, sent) for message in response.claims]
    await leases.hold(claims)
    started = start_batch(claims)
    await leases.release_or_log(list(set(claims).difference(started)), NotStarted())
    return Claimed(tuple(started), response.shedding)


def block_error(error: BaseException) -> BaseException:
    """Return the outcome of a block that raised `error`. NothingFound would complete the jobs that it never reached."""
    if isinstance(error, NothingFound):
        return TypeError("NothingFound left a claim block; pass it to one claim's fail")
    return error


def leave_block(error: BaseException) -> NoReturn:
    """Raise a block's error to its dispatcher, whose `except Exception` must survive one job's cancel."""
    ordinary = as_ordinary(error)
    if ordinary is error:
        raise error
    raise ordinary from None
