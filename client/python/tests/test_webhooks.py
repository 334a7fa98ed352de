"""Runs the webhook recipe of the guide to adaptive limits."""

import re
import sys
import threading
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from programs import ROOT, run, until

import admit

WORKER = """
import sys, time, urllib.request, admit
def load_request(key):
    return sys.argv[1] + key
{handler}
admit.Client().work("hooks", deliver, concurrency=4)
"""


def test_webhook_recipe(start_node, spawn, tmp_path):
    calls, over = [], threading.Event()

    class Endpoints(BaseHTTPRequestHandler):
        def do_GET(self):
            endpoint = self.path.split("/")[1]
            calls.append(endpoint)
            if endpoint == "hanging":
                over.wait()
            broken = endpoint == "breaking" and calls.count(endpoint) > 50
            self.send_response(503 if endpoint == "failing" else 500 if broken else 200)
            self.end_headers()

    page = (ROOT / "docs/guides/adaptive.md").read_text()
    (tmp_path / "hooks.yaml").write_text(re.search("# hooks.yaml[^`]*", page)[0])
    start_node("--policy-file", tmp_path / "hooks.yaml")
    with admit.Client() as client, ThreadingHTTPServer(("127.0.0.1", 0), Endpoints) as server:
        for name in ("hanging", "failing", "healthy", "breaking"):
            jobs = [{"tenant": "acme", "key": f"/{name}/{i}", "keys": {"endpoint": name}} for i in range(100)]
            client.schedule_many("hooks", jobs)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        worker = WORKER.format(handler=re.search("def deliver[^`]*", page)[0])
        spawn(sys.executable, "-c", worker, f"http://127.0.0.1:{server.server_port}")
        until(lambda: calls.count("healthy") == 100)
        seen = Counter(calls)
        until(lambda: calls.count("breaking") >= 100)
        explain = ("admitctl", "explain", "hooks", "--tenant", "acme", "--keys", "endpoint=breaking", "-o", "json")
        until(lambda: "OVERLOADED" in run(*explain))
        over.set()
        server.shutdown()
    assert 1 <= seen["hanging"] <= 3
    assert 1 <= seen["failing"] <= 3
