import logging
import time

import admit


def handle(job: admit.Claim) -> None:
    time.sleep(0.5)  # load the payload by job.key, and do the work
    if job.key.endswith("/charge") and job.attempt == 1:
        raise TimeoutError("the payment provider is down")
    logging.info("done: %s %s attempt %d", job.tenant, job.key, job.attempt)


logging.basicConfig(level=logging.INFO, format="%(message)s")
admit.Client().work("jobs", handle, concurrency=8)
