import json
import os
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import admit


def send(batch: list[admit.Claim]) -> None:
    body = json.dumps([job.key for job in batch]).encode()  # load each message by job.tenant and job.key
    request = Request(os.environ["PROVIDER_URL"], body, {"Content-Type": "application/json"})
    try:
        with urlopen(request, timeout=60) as response:
            results = json.load(response)
    except HTTPError as error:
        if error.code == 429:
            seconds = error.headers.get("Retry-After", "")
            raise admit.Throttled(int(seconds) if seconds.isdigit() else None) from error
        raise
    for job in batch:
        result = results.get(job.key)
        if result == "invalid":
            job.fail(admit.Dead("invalid address"))
        elif result != "sent":
            job.fail(RuntimeError(f"not sent: {result}"))


with admit.Client() as client:
    client.work_batches("email", send, size=100, concurrency=10)  # 10 batches at once
