"""Finds jobs that ended without a worker: dead letters to report, and payloads whose job is gone from admit."""

import logging
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from .._errors import Dead, RpcError
from .._options import JobOptions
from .._transport import run_blocking
from ..v1 import entry_pb2, permit_pb2
from ..v1.due_work_service_pb2 import ListDeadRequest
from .callers import Callers
from .jobs import Jobs
from .store import Payload

# Seconds to keep a payload whose job is missing from admit, which leaves time to restore a cluster that lost its data.
KEEP_ORPHANS = 3600

_UNSEEN = {
    permit_pb2.OUTCOME_EXPIRED: "its last claim expired, because a process was killed or could not reach admit",
    permit_pb2.OUTCOME_DEADLINE_EXCEEDED: "its deadline passed",
    permit_pb2.OUTCOME_NEVER_GRANTABLE: "its cost no longer fits a bucket",
}
_LOST = {"admit.max_hold": "its last claim reached its max_hold", "admit.revoked": "its last claim was revoked"}

log = logging.getLogger("admit")


class Sweeper:
    def __init__(self, jobs: Jobs, callers: Callers) -> None:
        self._jobs, self._store, self._callers = jobs, jobs.store, callers

    @contextmanager
    def running(self) -> Iterator[None]:
        """Run both sweeps in the background, each at no more than a page a second."""
        stop = threading.Event()
        for scan, pause in ((self.report_dead, 1), (lambda: self.remove_orphans(KEEP_ORPHANS), 60)):
            threading.Thread(target=_repeat, args=(scan, pause, stop), name="admit-sweeper", daemon=True).start()
        try:
            yield
        finally:
            stop.set()

    def report_dead(self) -> Iterator[None]:
        """Report dead letters to their Celery callers, yielding after each page."""
        request = ListDeadRequest(pool=self._jobs.pool, page_size=1000)
        while True:
            page, _ = run_blocking(self._jobs.client._connection.blocking.rpc.call(request))
            unreported = self._store.unreported([entry.key for entry in page.entries])
            for entry in page.entries:
                if entry.key in unreported and (payload := self._store.get(entry.key)):
                    self._report(entry, payload)
            yield
            if not page.next_page_token:
                return
            request.page_token = page.next_page_token

    def _report(self, entry: entry_pb2.Entry, payload: Payload) -> None:
        outcome = entry.history[-1].outcome if entry.history else permit_pb2.OUTCOME_DEAD
        if payload.tenant not in (None, entry.tenant) or self._jobs.entry(entry.tenant, entry.key) != entry:
            return
        if payload.done and entry.ordered:
            # A dead letter that blocks others cannot be unscheduled. Queue it in its place, for a dispatcher to remove.
            place: JobOptions = {"category": entry.category, "lock_key": entry.lock_key, "ordered": True}
            self._jobs.client.schedule(self._jobs.pool, entry.tenant, entry.key, rerun=True, **place)
            return
        if payload.done:
            self._jobs.remove(entry.tenant, payload)
            return
        # Workers of older releases (payloads without a tenant) reported their own failures but did not call
        # mark_reported, so report only the outcomes that no worker saw.
        if not self._store.mark_reported(entry.key) or (payload.tenant is None and outcome not in _UNSEEN):
            return
        if outcome == permit_pb2.OUTCOME_DEADLINE_EXCEEDED:
            self._callers.revoked(payload, "expired")
        else:
            cause = _UNSEEN.get(outcome, "its last attempt could not start, or was stopped by the hard time limit")
            cause = _LOST.get(entry.history[-1].failure_code, cause) if entry.history else cause
            self._callers.failed(payload, Dead(f"the job is dead-lettered: {cause}"))

    def remove_orphans(self, older_than: float) -> Iterator[int]:
        """Remove payloads whose job has been missing for `older_than` seconds. Yield the count for each page."""
        for page in self._store.pages(100):
            orphans = {payload for payload in page if self._is_orphan(payload)}
            self._store.mark_present([payload.key for payload in page if payload not in orphans])
            removed = [
                p for p in orphans if self._store.mark_missing(p.key) >= older_than and self._store.swap(p, None)
            ]
            for payload in removed:
                self._callers.revoked(payload, "unscheduled")
            yield len(removed)

    def _is_orphan(self, payload: Payload) -> bool:
        try:
            return payload.tenant is not None and self._jobs.entry(payload.tenant, payload.key) is None
        except RpcError as error:
            if error.code == "INVALID_ARGUMENT":  # its producer stopped before admit refused the tenant or key
                return True
            if error.code == "PERMISSION_DENIED":  # another dispatcher's tenant
                return False
            raise


def _repeat(scan: Callable[[], Iterator[object]], pause: float, stop: threading.Event) -> None:
    while not stop.wait(1):
        try:
            for _ in scan():
                if stop.wait(1):
                    return
        except Exception as error:
            if not stop.is_set():
                log.warning("sweeping ended jobs failed, retrying: %r", error)
            stop.wait(10)
        stop.wait(pause - 1)
