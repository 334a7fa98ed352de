"""Runs one job, and then another in a forked child."""

import os
import threading

import admit

client = admit.Client()


def run_one() -> None:
    stop = threading.Event()
    client.work("jobs", lambda claim: stop.set(), stop=stop)


run_one()
if (pid := os.fork()) == 0:
    run_one()
    os._exit(0)
print("child", pid)
os.waitpid(pid, 0)
