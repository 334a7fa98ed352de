"""Why an HTTP request is not served."""

import math
from collections.abc import Iterable
from dataclasses import dataclass
from http import HTTPStatus
from typing import Literal, Self

from ._limits import SHARED_SCOPES, Headers, optional_seconds
from .v1 import decision_pb2 as pb

Kind = Literal["rate", "quota", "concurrency", "other"]

_KINDS: dict[int, Kind] = {
    pb.LIMIT_KIND_RATE: "rate",
    pb.LIMIT_KIND_QUOTA: "quota",
    pb.LIMIT_KIND_CONCURRENCY: "concurrency",
}


@dataclass(frozen=True)
class Refusal:
    """Why a request was denied. The `on_refusal` hook of a web adapter gets it."""

    limit: str  #: The name of a bucket, or of a setting such as max_active.
    kind: Kind  #: A quota is a one_shot bucket, or a window of an hour or more.
    shared: bool  #: Whether all tenants share the limit, so that a better plan would not lift it.
    resets_in: float | None  #: Seconds until the limit allows the request, or None if time alone does not help.

    @classmethod
    def _decode(cls, shed: pb.Shed) -> Self:
        denial = shed.denial
        kind = _KINDS.get(denial.kind, "other")
        return cls(denial.limit, kind, denial.scope in SHARED_SCOPES, optional_seconds(denial, "resets_in"))


class Rejected(Exception):
    """The response to a request that is not served. `refusal` is set if a limit denied the request."""

    def __init__(
        self,
        status: HTTPStatus,
        headers: Iterable[tuple[str, str]] = (),
        detail: str = "",
        refusal: Refusal | None = None,
    ) -> None:
        self.status, self.headers, self.text = status, list(headers), status.phrase + detail
        self.refusal = refusal

    def plain(self) -> tuple[Headers, bytes]:
        """Return the headers and the body of a text response."""
        body = f"{self.text}\n".encode()
        return [("content-type", "text/plain; charset=utf-8"), ("content-length", str(len(body))), *self.headers], body


def retry_after(delay: float | None) -> Headers:
    return [] if delay is None else [("retry-after", str(max(math.ceil(delay), 1)))]
