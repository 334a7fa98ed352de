"""Many releases in one call."""

import math
from collections.abc import Sequence

from ._errors import RpcError
from ._rpc import Rpc
from .v1.admission_service_pb2 import BatchReleaseRequest, ReleaseRequest, ReleaseResponse


async def release_together(
    rpc: Rpc, requests: Sequence[ReleaseRequest], *, retry: bool = True, within: float = math.inf
) -> list[ReleaseResponse | None]:
    """Return each request's response, or None if the caller must send it alone. Raise if admit is unavailable.

    If admit rejects a request or the whole batch, sending each request alone gives it its own error. A request that has
    a response must not be sent again, or admit_corrections_lost_total could count its cost twice.
    """
    if len(requests) > 1:
        try:
            batch, _ = await rpc.call(BatchReleaseRequest(requests=requests), retry=retry, within=within)
            return [result.response if result.HasField("response") else None for result in batch.results]
        except RpcError as error:
            if error._may_pass:
                raise
    return [None] * len(requests)
