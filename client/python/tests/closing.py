"""Closes the only client, as a fork does during a long call. gRPC's threads must stay."""

import gc
import os
import time

import admit


def threads():
    return set(os.listdir("/proc/self/task"))


before = threads()
with admit.Client() as client:
    client.take("jobs", "acme")
del client
gc.collect()
time.sleep(1)  # a shutdown runs in the background
assert threads() - before, "gRPC shut down, which hangs a child that is forked meanwhile"
