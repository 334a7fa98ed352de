"""Runs empty Celery tasks, with every role in this process. queues.go describes the arguments."""

import sys
import threading

from celery import Celery
from celery.contrib.testing.worker import start_worker

import admit
from admit.celery import FairQueue


def main(redis: str, count: int, address: str) -> None:
    url, done, left = f"redis://{redis}", threading.Event(), count
    app = Celery(broker=url)
    queue = FairQueue(app, admit.Client(address), "celery", url) if address else None

    def run(_number: int) -> None:
        nonlocal left
        left -= 1
        if left == 0:
            done.set()

    task = app.task(run, base=queue.Task if queue else app.Task)
    for i in range(count):
        if queue:
            queue.enqueue(f"t{i % 10}", task.s(i))
        else:
            task.delay(i)
    with start_worker(app, perform_ping_check=False):
        if queue:
            queue.dispatch(stop=done)
        done.wait()


main(sys.argv[1], int(sys.argv[2]), sys.argv[3])
