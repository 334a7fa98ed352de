"""The JSON API of a test node, to set up and check what the web UI shows of the pool `jobs`."""

import json
import ssl
import urllib.request
from typing import Any

Json = dict[str, Any]


class Api:
    def __init__(self, url: str, token: str = "") -> None:
        self.url = url
        self.headers = {"Content-Type": "application/json"} | ({"Authorization": "Bearer " + token} if token else {})
        self.tls = ssl.create_default_context()
        self.tls.check_hostname, self.tls.verify_mode = False, ssl.CERT_NONE  # the test's own CA

    def send(self, method: str, body: Json) -> Json:
        request = urllib.request.Request(f"{self.url}api/admit.v1.{method}", json.dumps(body).encode(), self.headers)
        with urllib.request.urlopen(request, timeout=70, context=self.tls) as response:
            return dict(json.load(response))

    def call(self, method: str, pool: str = "jobs", **fields: object) -> Json:
        return self.send(method, {"pool": pool, **fields})

    def schedule(self, tenant: str, *keys: str, pool: str = "jobs", **fields: object) -> None:
        entries = [{"tenant": tenant, "key": key, **fields} for key in keys]
        results = self.call("DueWorkService/Schedule", pool, entries=entries)["results"]
        assert all(r["status"] == "STATUS_SCHEDULED" for r in results), results

    def start(self, tenant: str, key: str, worker: str, **fields: object) -> str:
        """Schedules and claims a job of a tenant that has no other due, and returns the permit token."""
        self.schedule(tenant, key, **fields)
        (claim,) = self.call("AdmissionService/NextDue", tenant=tenant, worker_id=worker, max_wait="30s")["claims"]
        assert claim["key"] == key, claim
        return str(claim["permit"]["token"])

    def kill(self, tenant: str, key: str, code: str, worker: str = "worker-1", **fields: object) -> None:
        token = self.start(tenant, key, worker, **fields)
        self.send("AdmissionService/Release", {"token": token, "outcome": "OUTCOME_DEAD", "failure_code": code})

    def keys(self, tenant: str, state: str) -> list[str]:
        if state == "DEAD":
            page = self.call("DueWorkService/ListDead", filter={"tenant": tenant})
        else:
            page = self.call("DueWorkService/ListEntries", tenant=tenant, state="ENTRY_STATE_" + state)
        return sorted(entry["key"] for entry in page.get("entries", []))

    def health(self) -> Json:
        return dict(self.call("StatusService/QueueHealth")["pools"][0])
