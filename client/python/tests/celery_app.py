"""The Celery app of the tests. As a script, it runs the dispatcher."""

import os
import time

import redis
from celery import Celery

import admit
from admit.celery import FairQueue

url = os.environ["REDIS_URL"]
app = Celery(broker=url)
queue = FairQueue(app, admit.Client(), "jobs", url)
store = redis.Redis.from_url(url, decode_responses=True)


@app.task(base=queue.Task, bind=True, name="record", shared=False)
def record(self, name, fail_once=False):
    store.rpush("started", name)
    if fail_once and store.setnx("failed", 1):
        raise OSError
    while store.exists("blocked"):
        time.sleep(0.02)
    self.request.admit_permit.check()
    store.rpush("finished", name)


if __name__ == "__main__":
    queue.dispatch(ttl=int(os.environ.get("CLAIM_TTL", 120)))
