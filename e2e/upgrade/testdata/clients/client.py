"""See releasedClient in clients_test.go."""

import itertools
import os
import signal
import sys
import threading
import urllib.request
from concurrent.futures import Future, ThreadPoolExecutor

import admit

tenant, provider = sys.argv[1:]
client = admit.Client()
stopped = threading.Event()


def report(line: str) -> None:
    os.write(1, f"{line}\n".encode())  # one write, so that threads do not mix their lines


def produce() -> None:
    for i in itertools.count():
        with client.permit("calls", tenant):
            client.schedule("email", tenant, str(i))
        report(f"scheduled /{tenant}/{i}")
        if stopped.wait(0.2):
            return


def send(claim: admit.Claim) -> None:
    path = f"/{claim.tenant}/{claim.key}"
    urllib.request.urlopen(f"http://{provider}{path}").close()
    report(f"sent {path}")


def stop_worker_on_error(producer: Future[None]) -> None:
    if producer.exception():
        os.kill(os.getpid(), signal.SIGTERM)


with ThreadPoolExecutor() as pool:
    producer = pool.submit(produce)
    producer.add_done_callback(stop_worker_on_error)
    try:
        client.work("email", send, concurrency=2)
    finally:
        stopped.set()
    producer.result()
