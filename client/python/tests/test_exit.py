"""What a closed client leaves for the interpreter's exit."""

import gc
import threading
import time
import weakref
from concurrent.futures import ThreadPoolExecutor

import pytest
from programs import until

import admit
from admit._transport import BlockingTransport


def use_session(client, streams):
    with ThreadPoolExecutor(8) as threads:
        while not streams:
            list(threads.map(lambda _: client.take("p", "acme"), range(8)))


def stop_reading_events(client, streams):
    stop = threading.Event()
    with ThreadPoolExecutor(1) as threads:
        events = threads.submit(list, client.events("p", stop=stop))
        until(lambda: streams)
        time.sleep(1)  # usually enough for the stop to interrupt a read
        stop.set()
        assert events.result() == []


@pytest.mark.parametrize("use", [use_session, stop_reading_events])
def test_a_cancelled_stream_is_freed_without_the_garbage_collector(admit_node, monkeypatch, request, use):
    node = admit_node("pools: [{name: p, events: {}}]")
    streams, start = [], BlockingTransport._start_stream

    def record(*arguments):
        stream = start(*arguments)
        streams.append(weakref.ref(stream))
        return stream

    monkeypatch.setattr(BlockingTransport, "_start_stream", record)
    gc.disable()
    request.addfinalizer(gc.enable)
    with admit.Client(node.address) as client:
        use(client, streams)
    until(lambda: all(stream() is None for stream in streams))
