"""Forks while holding a permit. The parent and its children go on using the same clients."""

import asyncio
import contextlib
import os
import sys
import threading
import time

import admit

client, async_client = admit.Client(), admit.AsyncClient()
stop = threading.Event()
if sys.argv[1] == "polling":
    threading.Thread(target=client.work, args=("jobs", print), kwargs={"stop": stop}, daemon=True).start()
if sys.argv[1] == "asyncio":
    asyncio.run(async_client.take("jobs", "parent"))
    with contextlib.suppress(admit.RpcError):
        asyncio.run(async_client.take("typo", "parent"))

children = []
with client.permit("single", "parent", ttl=2):
    for number in range(3):
        time.sleep(0.1)
        children.append(os.fork())
        if not children[-1]:
            with client.permit("single", f"child-{number}", ttl=2):
                time.sleep(2.2)
            asyncio.run(async_client.take("jobs", "child"))
            sys.exit()  # leaves the parent's block, which must not release its permit
    assert [os.waitpid(child, 0)[1] for child in children] == [0, 0, 0]
    try:
        with client.permit("single", "parent", wait=0):
            sys.exit("a child released the parent's permit")
    except admit.ShedError:
        stop.set()
asyncio.run(async_client.take("jobs", "parent"))
