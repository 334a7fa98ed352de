"""The WSGI, Flask and Django adapters. e2e/middleware has the cases that all adapters share."""

import re
import signal
import socket
import sys
from http.client import HTTPConnection

import django
import flask
import pytest
from concurrency import metric
from django.conf import settings
from django.http import Http404, HttpResponse
from django.template import engines
from django.template.response import SimpleTemplateResponse
from django.test import Client as DjangoClient
from django.test import override_settings
from django.urls import path
from programs import ROOT, run, until

import admit.django
import admit.flask
from admit.wsgi import AdmitMiddleware

POLICY = """
pools:
- name: api
  max_active: 1
  permit_ttl: 1h
  buckets: [{name: hourly, scope: TENANT, capacity: 3, refill: 1, period: 1h}]
"""
CLIENT = admit.Client()  # the fixture admit_node redirects it


def slot_is_free(wait=0):
    try:
        with CLIENT.permit("api", "other", wait=wait) as permit:
            permit.set_actual_cost(0)
    except admit.ShedError:
        return False
    return True


@pytest.fixture
def gunicorn(spawn, tmp_path, free_port):
    """Serves app.py, and returns a function that requests a path with an API key."""

    def get(path, key):
        connection = HTTPConnection("127.0.0.1", free_port, timeout=60)
        connection.request("GET", path, headers={"X-API-Key": key})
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


@pytest.mark.parametrize(("name", "unknown_key"), [("Flask", 401), ("Django", 403)])
def test_task_page(api_node, gunicorn, name, unknown_key):
    get = gunicorn(tab(name))
    requests = [("/export", "key-1"), ("/search", "key-1"), ("/search", "key-1"), ("/search", "key-2"), ("/search", "")]
    assert [get(*request) for request in requests] == [200, 200, 429, 200, unknown_key]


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
        callers[-1].sendall(b"GET /search HTTP/1.1\r\nHost: x\r\nX-API-Key: key-1\r\n\r\n")
        until(lambda n=waiting: metric(api_node, "admit_acquires_open") == n)
    for caller in callers:
        caller.close()
    until(lambda: metric(api_node, "admit_acquires_open") == 0, timeout=20)
    run("admitctl", "release", token)
    assert [get("/search", "key-1") for _ in range(3)] == [200] * 3


@pytest.mark.parametrize("end", ["exhaust", "close", "raise", "drop", "upgrade"])
def test_every_end_of_a_body_releases(admit_node, end):
    def app(environ, start_response):
        start_response("101 Switching Protocols" if end == "upgrade" else "200 OK", [])
        yield environ["admit.permit"].tenant.encode()
        if end == "raise":
            raise OSError

    admit_node(POLICY)
    body = AdmitMiddleware(app, client=CLIENT, pool="api", tenant=lambda _: 7)({}, lambda *_: None)
    chunks = iter(body)
    assert (next(chunks), slot_is_free()) == (b"7", end == "upgrade")
    if end == "close":
        body.close()
    elif end == "drop":
        del body, chunks
    elif end != "upgrade":
        with pytest.raises(OSError if end == "raise" else StopIteration):
            next(chunks)
    assert slot_is_free(wait=30)


def test_flask_error_handlers_format_refusals(admit_node):
    admit_node(POLICY)
    app = flask.Flask(__name__)
    app.register_error_handler(429, lambda error: ({"error": error.description}, 429))
    app.get("/")(admit.flask.limit(CLIENT, "api", tenant=lambda: "acme", cost=3)(lambda: "ok"))
    first, second = (app.test_client().get("/") for _ in range(2))
    assert (first.text, second.json) == ("ok", {"error": "Too Many Requests"})
    assert int(second.headers["Retry-After"]) > 3000 and second.headers["RateLimit-Remaining"] == "0"


def test_flask_websocket_holds_no_slot(admit_node):
    admit_node(POLICY)
    app = flask.Flask(__name__)
    app.route("/", websocket=True)(admit.flask.limit(CLIENT, "api", tenant=lambda: "acme")(lambda: [slot_is_free()]))
    assert app.test_client().get("/", base_url="ws://localhost").json == [True]


limited = admit.django.limit(CLIENT, "api", tenant=lambda request: "acme")


def page(request, name):
    if name == "missing":
        raise Http404
    return SimpleTemplateResponse(engines["django"].from_string("{{ free }}"), {"free": slot_is_free})


class Recover:
    def __init__(self, get_response):
        self.get_response = get_response

    def __call__(self, request):
        return self.get_response(request)

    def process_exception(self, request, error):
        return HttpResponse(status=410)


urlpatterns = [path("limited/<name>", limited(page)), path("<name>", page)]


@pytest.mark.parametrize(
    ("prefix", "middleware", "missing"), [("/limited", "Recover", 410), ("", "limited", 404)], ids=["view", "all"]
)
def test_django_templates_and_middleware(admit_node, prefix, middleware, missing):
    if not settings.configured:
        templates = [{"BACKEND": "django.template.backends.django.DjangoTemplates"}]
        settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["testserver"], TEMPLATES=templates)
        django.setup()
    admit_node(POLICY)
    with override_settings(MIDDLEWARE=[f"{__name__}.{middleware}"]):
        rendered, error = (DjangoClient().get(f"{prefix}/{name}") for name in ("page", "missing"))
    assert (rendered.content, rendered["RateLimit-Remaining"]) == (b"False", "2")
    assert (error.status_code, error["RateLimit-Remaining"], slot_is_free()) == (missing, "1", True)


def test_slips():
    async def view(request): ...

    with pytest.raises(TypeError, match=r"is async; use admit\.asgi"):
        limited(view)
    with pytest.raises(TypeError, match="client must be Client"):
        admit.flask.limit(admit.AsyncClient(), "api", tenant=str)
    with pytest.raises(TypeError, match="tenant must be a function of the request, got 'acme'"):
        admit.django.limit(CLIENT, "api", tenant="acme")
