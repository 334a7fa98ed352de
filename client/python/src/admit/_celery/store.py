"""What a FairQueue keeps in Redis, under `admit:POOL:`.

    job:KEY       the job's signature as JSON, with its tenant under "admit"
    ticket:ID     the permit of a claim that waits for a worker
    taken:ID      tells the dispatcher what became of that ticket
    running:ID    the ID of the process that runs the code of that ticket's task
    reported      a set of the jobs whose callers know that they are dead
    missing       a sorted set of the jobs that are missing from admit, by when that was first seen

Different SDK versions share these keys, so fields may be added to their formats but not changed or removed.
"""

import hashlib
import json
import os
import uuid
from collections.abc import Callable, Iterator, Mapping, Sequence
from enum import StrEnum
from functools import cached_property
from typing import Any

import redis
from kombu.utils import json as payload_json

from .._permit import Claim

HEADER = "admit_ticket"
ATTEMPTS_HEADER = "admit_max_attempts"  # what the job or the policy states, or 0
_TICKET_TTL = 600  # seconds until a ticket expires if its dispatcher has died and does not extend it
_RUNNING_TTL = 7 * 86_400  # a crash leaves the mark behind

# Task IDs can be reused, so a payload is changed only if it is still the one that was read.
_SWAP = """
if redis.sha1hex(redis.call('GET', KEYS[1]) or '') ~= ARGV[2] then return 0 end
if ARGV[3] == '' then redis.call('DEL', KEYS[1]) else redis.call('SET', KEYS[1], ARGV[3]) end
redis.call('SREM', KEYS[2], ARGV[1])
redis.call('ZREM', KEYS[3], ARGV[1])
return 1
"""
_MARK_REPORTED = "return redis.call('EXISTS', KEYS[1]) == 1 and redis.call('SADD', KEYS[2], ARGV[1]) or 0"
_MARK_MISSING = """
if redis.call('EXISTS', KEYS[1]) == 0 then return 0 end
local now = redis.call('TIME')[1]
redis.call('ZADD', KEYS[3], 'NX', now, ARGV[1])
return now - redis.call('ZSCORE', KEYS[3], ARGV[1])
"""
_TAKE = """
local permit = redis.call('GETDEL', KEYS[1])
if permit then
  redis.call('RPUSH', KEYS[2], ARGV[1])
  redis.call('EXPIRE', KEYS[2], 60)
end
return permit
"""


class Fate(StrEnum):
    """What a worker did with a message."""

    STARTED = "1"
    CANCELLED = "cancelled"
    FAILED = "failed"
    DEAD = "dead"


class Payload:
    """One version of a stored job."""

    def __init__(self, key: str, text: str) -> None:
        self.key, self.text = key, text

    @classmethod
    def encode(cls, key: str, tenant: str, signature: Mapping[str, Any], done: bool = False) -> Payload:
        own = {"tenant": tenant, "version": uuid.uuid4().hex, "done": done}
        return cls(key, payload_json.dumps({**signature, "admit": own}))

    @cached_property
    def _fields(self) -> dict[str, Any]:
        return dict(payload_json.loads(self.text))

    @property
    def signature(self) -> dict[str, Any]:
        return {name: value for name, value in self._fields.items() if name != "admit"}

    @property
    def tenant(self) -> str | None:
        """The job's tenant, or None if an older release stored the job."""
        tenant: str | None = self._fields.get("admit", {}).get("tenant")
        return tenant

    @property
    def done(self) -> bool:
        """Whether the job succeeded but its release did not reach admit."""
        return bool(self._fields.get("admit", {}).get("done"))


class Store:
    def __init__(self, pool: str, connect: Callable[[], redis.Redis]) -> None:
        self._prefix, self._connect = f"admit:{pool}:", connect

    @cached_property
    def _redis(self) -> Any:  # created late, because an app can be configured after its tasks are declared
        # Several threads may get here. All use the first client, because one that is replaced closes its connections.
        return vars(self).setdefault("_redis", self._connect())

    def job_key(self, key: str) -> str:
        return f"{self._prefix}job:{key}"

    def get(self, key: str) -> Payload | None:
        text = self._redis.get(self.job_key(key))
        return None if text is None else Payload(key, text)

    def add(self, payloads: Sequence[Payload]) -> list[bool]:
        """Store payloads, and return for each whether its key was free."""
        pipeline = self._redis.pipeline(transaction=False)
        for payload in payloads:
            pipeline.set(self.job_key(payload.key), payload.text, nx=True)
        return [bool(added) for added in pipeline.execute()]

    def swap(self, old: Payload, new: Payload | None) -> bool:
        """Replace or delete a payload, unless it has changed."""
        digest = hashlib.sha1(old.text.encode(), usedforsecurity=False).hexdigest()
        return bool(self._on_job(_SWAP, old.key, digest, new.text if new else ""))

    def pages(self, size: int) -> Iterator[list[Payload]]:
        """Yield every payload, about `size` at a time."""
        prefix, cursor = self.job_key(""), None
        while cursor != 0:
            cursor, names = self._redis.scan(cursor or 0, match=prefix + "*", count=size)
            texts = self._redis.mget(names) if names else []
            yield [Payload(name.removeprefix(prefix), text) for name, text in zip(names, texts, strict=True) if text]

    def unreported(self, keys: Sequence[str]) -> set[str]:
        marks = self._redis.smismember(self._prefix + "reported", keys) if keys else []
        return {key for key, marked in zip(keys, marks, strict=True) if not marked}

    def mark_reported(self, key: str) -> bool:
        """Mark a job as reported dead. Return False if it is already marked, or has no payload."""
        return bool(self._on_job(_MARK_REPORTED, key))

    def mark_missing(self, key: str) -> int:
        """Record that the job is missing from admit, and return for how many seconds that has been known."""
        return int(self._on_job(_MARK_MISSING, key))

    def mark_present(self, keys: Sequence[str]) -> None:
        if keys:
            self._redis.zrem(self._prefix + "missing", *keys)

    def _on_job(self, script: str, key: str, *args: str) -> Any:
        keys = self.job_key(key), self._prefix + "reported", self._prefix + "missing"
        return self._redis.eval(script, len(keys), *keys, key, *args)

    def issue(self, ticket: str, claim: Claim) -> bool:
        """Store a claim's ticket (see dispatcher.py). Return whether its job was reported dead and then redriven."""
        permit = {name: getattr(claim, name) for name in ("token", "fence", "pool", "tenant", "lane")}
        permit["has_lock"] = claim._has_lock
        pipeline = self._redis.pipeline()
        pipeline.set(f"{self._prefix}ticket:{ticket}", json.dumps(permit), ex=_TICKET_TTL)
        pipeline.srem(self._prefix + "reported", claim.key)
        return bool(pipeline.execute()[1])

    def take(self, ticket: str, fate: Fate) -> dict[str, Any] | None:
        """Use up a ticket (see dispatcher.py) and record its fate. Return its permit, or None if it is gone."""
        permit = self._redis.eval(_TAKE, 2, f"{self._prefix}ticket:{ticket}", f"{self._prefix}taken:{ticket}", fate)
        return None if permit is None else dict(json.loads(permit))

    def enter_task(self, ticket: str) -> None:
        """Record that the task's own code runs, so that a time limit counts against it and not against admit."""
        self._redis.set(f"{self._prefix}running:{ticket}", os.getpid(), ex=_RUNNING_TTL)

    def leave_task(self, ticket: str) -> int:
        """Undo `enter_task`. Return the ID of the process that was running the task's code, or 0."""
        return int(self._redis.getdel(f"{self._prefix}running:{ticket}") or 0)

    def withdraw(self, ticket: str) -> bool:
        """Delete a ticket, and return whether no worker had taken it."""
        return bool(self._redis.delete(f"{self._prefix}ticket:{ticket}"))

    def wait(self, ticket: str, block: bool = True) -> Fate | None:
        """Return what became of a ticket, or None if no worker has taken it. With `block`, wait up to a second."""
        taken = f"{self._prefix}taken:{ticket}"
        if not self._redis.expire(f"{self._prefix}ticket:{ticket}", _TICKET_TTL):
            return Fate(self._redis.lpop(taken) or Fate.STARTED)
        popped = block and self._redis.blpop([taken], timeout=1)
        return Fate(popped[1]) if popped else None
