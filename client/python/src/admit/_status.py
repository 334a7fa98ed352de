"""Turns gRPC statuses into errors."""

from collections.abc import Iterable
from typing import Any

import grpc
from google.rpc import error_details_pb2, status_pb2

from ._errors import EventsExpired, RpcError
from .v1.session_service_pb2 import CallStatus

_CODE_NAMES = {code.value[0]: code.name for code in grpc.StatusCode}


def decode(failure: Any) -> RpcError:
    """Return the error of a failed gRPC call."""
    details = []
    for name, value in failure.trailing_metadata() or ():
        if name == "grpc-status-details-bin":
            details += status_pb2.Status.FromString(value).details
    return _error(failure.code().name, failure.details(), details)


def decode_call(status: CallStatus) -> RpcError:
    """Return the error of a failed call in a session."""
    return _error(_CODE_NAMES.get(status.code, "UNKNOWN"), status.message, status.details)


def _error(code: str, message: str, details: Iterable[Any]) -> RpcError:
    info, retry = error_details_pb2.ErrorInfo(), error_details_pb2.RetryInfo()
    invalid = error_details_pb2.BadRequest()
    for detail in details:
        if not detail.Unpack(info) and not detail.Unpack(invalid):
            detail.Unpack(retry)
    if info.reason == "EVENTS_EXPIRED":
        expired = EventsExpired(code, info.reason, message)
        expired.offset, expired.first_offset = int(info.metadata["offset"]), int(info.metadata["first_offset"])
        return expired
    error = RpcError(code, info.reason, message, retry.retry_delay.ToNanoseconds() / 1e9)
    error._fields = tuple(violation.field for violation in invalid.field_violations)
    error._misspelt_key = "keys" in error._fields and "key" in info.metadata
    error._outcome = info.metadata.get("outcome", "")
    return error
