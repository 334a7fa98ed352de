"""Forks in the body of an event loop. Each child publishes the event that the parent reads next."""

import os
import sys

import admit

client = admit.Client()
client.publish("stream", "step", key="0")
for step, event in enumerate(client.events("stream", types=["step"], consumer="parent")):
    assert event.key == str(step)
    if step == 3:
        break
    if not (child := os.fork()):
        client.publish("stream", "step", key=str(step + 1))
        sys.exit()
    assert os.waitpid(child, 0)[1] == 0
