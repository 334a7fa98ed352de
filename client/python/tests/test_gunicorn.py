"""The Flask and Django tabs of the task page, under Gunicorn."""

import re
import signal
import socket
import sys
from http.client import HTTPConnection
from typing import Any

import pytest
from concurrency import metric
from programs import ROOT, run, until

pytestmark = pytest.mark.slow("starts Gunicorn")

POLICY = """
pools:
- name: api
  max_active: 1
  permit_ttl: 1h
  buckets: [{name: hourly, scope: TENANT, capacity: 3, refill: 1, period: 1h}]
"""


@pytest.fixture
def gunicorn(spawn, tmp_path, free_port):
    """Serves app.py, and returns a function that requests a path with an API key."""

    def get(path, key):
        connection = HTTPConnection("127.0.0.1", free_port, timeout=60)
        connection.request("GET", path, headers={"X-API-Key": key, "Authorization": f"Token {key}"})
        return connection.getresponse().status

    def start(source, *flags):
        (tmp_path / "app.py").write_text(source)
        command = (sys.executable, "-m", "gunicorn", "app:app", f"--bind=127.0.0.1:{free_port}", "--no-control-socket")
        spawn(*command, *flags).expect("Booting worker")
        return get

    return start


@pytest.fixture
def api_node(start_node, tmp_path):
    (tmp_path / "policy.yaml").write_text(POLICY)
    return start_node("--policy-file", "policy.yaml")


def tab(name):
    page = (ROOT / "docs/start/fastapi.md").read_text()
    return re.search(rf"### {name}\n\n```python\n(.*?)```", page, re.S)[1]


@pytest.mark.parametrize(("name", "unknown_key"), [("Flask", 401), ("Django", 403), ("Django REST framework", 401)])
def test_task_page(api_node, gunicorn, name, unknown_key):
    get = gunicorn(tab(name))
    requests = [("/export", "key-1"), ("/search", "key-1"), ("/search", "key-1"), ("/search", "key-2"), ("/search", "")]
    assert [get(*request) for request in requests] == [200, 200, 429, 200, unknown_key]


def test_task_page_takes_one_slot_for_a_route_with_its_own_limit(api_node: object, gunicorn: Any) -> None:
    page = (ROOT / "docs/start/fastapi.md").read_text()
    every = re.search(r"`(app.dispatch_request = .*?)`", page)[1]
    own = re.search(r"If you limit every route.*?`(limit\(.*?)`", page)[1]
    source = re.sub(r"@limit.*\n", "", tab("Flask")).replace("def export", f"@{own}\ndef export")
    get = gunicorn(f"{source}\n{every}")
    assert [get(path, "key-1") for path in ("/export", "/search", "/search")] == [200, 200, 429]


def test_task_page_explains_a_spent_quota(start_node, gunicorn, tmp_path):
    (tmp_path / "policy.yaml").write_text(POLICY.replace("refill: 1, period: 1h", "one_shot: true"))
    start_node("--policy-file", "policy.yaml")
    example = re.search(r"## Refusals.*?```python\n(.*?)```", (ROOT / "docs/start/fastapi.md").read_text(), re.S)[1]
    get = gunicorn(f"{tab('Flask')}\n{example}")
    assert [get("/report", key) for key in ["key-1"] * 4 + ["key-2"] * 4] == [200, 200, 200, 402] + [200] * 4


def test_task_page_counts_only_failed_logins(start_node, gunicorn, tmp_path, free_port):
    section = (ROOT / "docs/start/fastapi.md").read_text().split("## Count only failed logins")[1]
    policy, example = re.findall(r"```\w+\n(.*?)```", section, re.S)
    (tmp_path / "policy.yaml").write_text(policy.replace("period: 1m", "period: 1h"))  # no refill during the test
    start_node("--policy-file", "policy.yaml")
    gunicorn(f"{tab('Flask')}\n{example}")

    def login(user: str, password: str) -> int:
        connection = HTTPConnection("127.0.0.1", free_port, timeout=60)
        headers = {"Content-Type": "application/x-www-form-urlencoded"}
        connection.request("POST", "/login", f"user={user}&password={password}", headers)
        return connection.getresponse().status

    assert [login("ana", "secret") for _ in range(6)] == [200] * 6
    assert [login("ana", "wrong") for _ in range(6)] == [401] * 5 + [429]
    assert [login("ana", "secret"), login("bob", "wrong")] == [429, 401]


def test_sync_worker_forked_from_a_used_client_meets_an_outage(api_node, gunicorn):
    source = tab("Flask").replace("tenant=customer", "tenant=customer, fail_open=True, timeout=1")
    get = gunicorn(f"{source}\napp.test_client().get('/export', headers={{'X-API-Key': 'key-1'}})", "--preload")
    assert [get("/export", "key-1"), get("/search", "key-2")] == [429, 200]
    for outage in (signal.SIGSTOP, signal.SIGKILL):
        api_node.send_signal(outage)
        assert [get("/export", "key-1"), get("/export", "key-2"), get("/export", "key-2")] == [429, 200, 200]


@pytest.mark.parametrize("flags", [(), ("--threads=4",), ("--worker-class=gevent",)])
def test_callers_that_leave_give_up_their_places(api_node, gunicorn, free_port, flags):
    get = gunicorn(tab("Flask").replace("tenant=customer", "tenant=customer, wait=600"), *flags)
    token = run("admitctl", "acquire", "api", "--tenant=other").strip()
    callers = []
    for waiting in range(1, 4 if flags else 2):  # the later ones wait in a session
        callers.append(socket.create_connection(("127.0.0.1", free_port)))
        key = b"key-1" if waiting <= 2 else b"key-2"  # a tenant waits in only two threads
        callers[-1].sendall(b"GET /search HTTP/1.1\r\nHost: x\r\nX-API-Key: %s\r\n\r\n" % key)
        until(lambda n=waiting: metric(api_node, "admit_acquires_open") == n)
    for caller in callers:
        caller.close()
    until(lambda: metric(api_node, "admit_acquires_open") == 0, timeout=20)
    run("admitctl", "release", token)
    assert [get("/search", "key-1") for _ in range(3)] == [200] * 3


def test_task_page_leaves_threads_for_other_tenants():
    page = (ROOT / "docs/start/fastapi.md").read_text()
    policy = run(*re.search(r"(admitctl policy init .*) >", page)[1].split())
    assert min(map(int, re.findall(r"--threads (\d+)", page))) >= 2 * int(re.search(r"max_active: (\d+)", policy)[1])
