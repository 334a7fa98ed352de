import gc
import runpy
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest
import redis
from celery import Celery
from programs import TESTS, entries, run, until, unused_port

import admit
from admit.celery import FairQueue

pytestmark = pytest.mark.slow("starts Celery workers")

NAMES = list("0123456789")


@pytest.fixture
def site(node, redis_url, spawn):
    site = SimpleNamespace(**runpy.run_path(str(TESTS / "celery_app.py")))
    worker = ("-m", "celery", "-A", "celery_app", "worker", "-c2", "--without-mingle", "--without-gossip")
    site.worker = lambda: spawn(sys.executable, *worker, cwd=TESTS)
    site.dispatcher = lambda: spawn(sys.executable, TESTS / "celery_app.py")
    site.finished = lambda: site.store.lrange("finished", 0, -1)
    return site


def enqueue_all(site, **kwargs):
    for name in NAMES:
        site.queue.enqueue("acme", site.record.s(name, **kwargs))


def assert_all_finish(site):
    until(lambda: not site.store.keys("admit:jobs:job:*"))
    assert sorted(site.finished()) == NAMES
    assert not entries("due", "jobs")
    assert not entries("dead", "jobs")


def test_small_tenant_overtakes_a_backlog(site):
    site.store.set("blocked", 1)
    site.worker()
    site.dispatcher()
    job = site.record.s("A")
    with ThreadPoolExecutor(16) as threads:
        list(threads.map(lambda _: site.queue.enqueue("A", job), range(2000)))
    until(lambda: site.store.llen("started") >= 2)
    for _ in range(10):
        site.queue.enqueue("B", site.record.s("B"))
    site.store.delete("blocked")
    until(lambda: site.finished().count("B") >= 10)
    overtaken_by = "".join(site.finished()).rstrip("A").count("A")
    assert overtaken_by < 50


@pytest.mark.parametrize("victim", ["dispatcher", "worker"])
def test_kill_loses_no_job(site, short_ttl, victim):
    site.store.set("blocked", 1)
    enqueue_all(site)
    processes = {"worker": site.worker(), "dispatcher": site.dispatcher()}
    until(lambda: site.store.llen("started") >= 2 and len(site.store.keys("admit:jobs:ticket:*")) >= 4)
    processes[victim].kill_group()
    getattr(site, victim)()
    time.sleep(2.5)  # the victim's claims expire
    site.store.delete("blocked")
    assert_all_finish(site)


def test_failed_job_and_stopped_dispatcher(site):
    enqueue_all(site, fail_once=True)
    dispatcher = site.dispatcher()
    until(lambda: site.store.llen("celery") >= 4)
    dispatcher.terminate()
    assert dispatcher.wait(30) == 0
    assert {e["state"] for e in entries("due", "jobs").values()} == {"ENTRY_STATE_QUEUED"}
    site.worker()
    site.dispatcher()
    assert_all_finish(site)
    assert site.store.llen("started") > len(NAMES)


def test_rejected_job_leaves_no_payload(site):
    with pytest.raises(admit.RpcError, match="UNKNOWN_CATEGORY"):
        site.queue.enqueue("acme", site.record.s("x"), category="typo")
    with pytest.raises(TypeError, match="must be declared"):
        site.queue.enqueue("acme", site.app.signature("other"))
    assert not site.store.keys()


def test_threads_that_connect_at_once_keep_their_calls(site, monkeypatch):
    connect, connecting = admit.celery._redis_url.connect, threading.Event()

    def paused():
        return site.store.info("clients")["blocked_clients"]

    def connect_first_thread_last(*args):
        if not connecting.is_set():
            connecting.set()
            until(paused)
        return connect(*args)

    monkeypatch.setattr(admit.celery._redis_url, "connect", connect_first_thread_last)
    site.store.client_pause(60_000, all=False)
    with ThreadPoolExecutor(2) as threads:
        first = threads.submit(site.queue.enqueue, "acme", site.record.s("first"))
        connecting.wait()
        second = threads.submit(site.queue.enqueue, "acme", site.record.s("second"))
        until(lambda: second.done() or paused() == 2)
        gc.collect()
        site.store.client_unpause()
    assert site.store.exists(f"admit:jobs:job:{first.result()}", f"admit:jobs:job:{second.result()}") == 2


@pytest.mark.parametrize("scheme", ["sentinel", "rediss", "redis+socket"])
def test_celery_style_redis_urls(scheme, client, redis_url, spawn, tmp_path):
    port = unused_port()
    app, direct = Celery(broker=redis_url), redis.Redis.from_url(redis_url + "/3")
    if scheme == "sentinel":
        master = redis_url.rpartition(":")[2]
        (tmp_path / "s.conf").write_text(f"bind 127.0.0.1\nport {port}\nsentinel monitor main 127.0.0.1 {master} 1\n")
        spawn("redis-server", tmp_path / "s.conf", "--sentinel").expect("monitor master")
        url = f"sentinel://127.0.0.1:{port}/3;sentinel://127.0.0.1:{port}/3"
    else:
        key, cert, path = tmp_path / "key.pem", tmp_path / "cert.pem", tmp_path / "r.sock"
        request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost"
        run("openssl", *request.split(), "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", cert)
        tls = ("--tls-port", str(port), "--tls-cert-file", cert, "--tls-key-file", key, "--tls-auth-clients", "no")
        spawn("redis-server", "--bind", "127.0.0.1", "--port", "0", "--unixsocket", path, *tls).expect("eady to accept")
        direct = redis.Redis(unix_socket_path=str(path), db=3)
        url = f"rediss://127.0.0.1:{port}/3?ssl_cert_reqs=CERT_REQUIRED&ssl_ca_certs={cert}"
        if scheme == "redis+socket":
            url = f"redis+socket://{path}?virtual_host=3"
    queue = FairQueue(app, client, "jobs", url)
    app.conf.broker_transport_options = {"master_name": "main"}
    key = queue.enqueue("acme", app.task(enqueue_all, base=queue.Task, shared=False).s(None))
    assert direct.exists(f"admit:jobs:job:{key}")
