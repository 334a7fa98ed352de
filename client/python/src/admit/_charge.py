"""Decides what an admitted HTTP request is charged, and when its response is complete."""

import logging
import math
from collections.abc import Callable

from ._leases import Leases
from ._permit import Permit

# If the last chunk is larger than this, all but its last byte is sent before the release, so that a slow reader keeps
# holding its slot. A smaller chunk fits in the socket's buffer.
LARGE_CHUNK = 64 << 10

RefundStatus = Callable[[int], bool]

log = logging.getLogger("admit")


class Charge:
    """The permit that one middleware or decorator holds for an HTTP request.

    The web framework's adapter sets the response's `status` and the handler's `error`.
    """

    def __init__(self, leases: Leases, permit: Permit, rate_only: bool, refund_status: RefundStatus | None) -> None:
        self.leases, self.permit, self.refund_status = leases, permit, refund_status
        self._rate_only = rate_only
        self.status: int | None = None
        self.error: BaseException | None = None

    @property
    def delays_response(self) -> bool:
        """Whether the response must wait for the release, because the next request may need the slot or the refund.

        It does not wait if the permit was lost, because admit may be down.
        """
        return (self.permit._refunded or not self._rate_only) and not self.permit._stop_reason

    def conclude(self) -> bool:
        """Decide on a refund, and return whether the permit needs a release."""
        try:
            if self.refund_status and self.status and self.refund_status(self.status):
                self.permit._refund()
        except Exception:  # a failing hook must not prevent the release
            log.exception("refund_status failed for the status %s, so the request is charged", self.status)
        if self.permit._live or self.permit._refunded:
            return True
        self.leases.end_spent(self.permit)
        return bool(self.permit._report)

    async def release(self, within: float = math.inf) -> None:
        await self.leases.release_or_log([self.permit], None if self._rate_only else self.error, within)


def body_length(method: str | None, status: int, content_length: str | bytes | None) -> float:
    """Return the number of body bytes that complete the response, or infinity if the length is unknown."""
    if method == "HEAD" or status in (204, 304):
        return 0
    try:
        return int(content_length) if content_length else math.inf
    except ValueError:
        return math.inf
