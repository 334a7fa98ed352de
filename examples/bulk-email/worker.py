import json
import os
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import admit


def send(batch: list[admit.Claim]) -> None:
    jobs = {f"{job.tenant}/{job.key}": job for job in batch}  # load each message by its tenant and key
    request = Request(os.environ["PROVIDER_URL"], json.dumps(list(jobs)).encode(), {"Content-Type": "application/json"})
    timeout = 5 if batch[0].category == "login-code" else 60
    try:
        with urlopen(request, timeout=timeout) as response:
            results = json.load(response)
    except HTTPError as error:
        if error.code == 429:
            seconds = error.headers.get("Retry-After", "")
            raise admit.Throttled(int(seconds) if seconds.isdigit() else None) from error
        for job in batch:
            job.set_failure_code(f"http.{error.code}")
        raise
    for message, job in jobs.items():
        result = results.get(message)
        if result == "invalid":
            job.fail(admit.Dead("invalid address"))
        elif result != "sent":
            job.fail(RuntimeError(f"not sent: {result}"))


with admit.Client() as client:
    client.work_batches("email", send, size=100, concurrency=10)  # 10 calls at once
