"""Sessions with proxies, and with nodes that fail."""

import asyncio
import logging
import os
import shutil
import signal
import socket
from contextlib import suppress

import pytest
from concurrency import (
    POLICY,
    ThreadedClient,
    both_clients,
    burst,
    busy,
    eventually,
    in_event_loop,
    metric,
    session_calls,
)
from programs import run, until, unused_port

import admit
from admit._rpc import Rpc

pytestmark = pytest.mark.slow("restarts nodes and nginx")

NGINX = """
daemon off; master_process off; pid nginx.pid; error_log stderr;
events {}
http {
  access_log access.log;
  keepalive_requests 1000000;  # the default closes a connection under a test that loops with retries off
  client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
  server {
    listen 127.0.0.1:%d http2;
    location / { grpc_pass %s; }
    location /admit.v1.SessionService/ {
      if (-f %s/removed) { rewrite ^ /admit.v1.UnknownService/Session last; }
      %s;
    }
  }
}
"""


@pytest.fixture
def node(start_node):
    return start_node(*POLICY)


@pytest.fixture
def nginx(node, spawn, tmp_path, free_port):
    if not shutil.which("nginx") and os.environ.get("CI") != "true":
        pytest.skip("nginx is not installed")

    def listens():
        with suppress(OSError), socket.create_connection(("127.0.0.1", free_port)):
            return True

    def start(sessions=f"grpc_pass {node.address}"):
        (tmp_path / "nginx.conf").write_text(NGINX % (free_port, node.address, tmp_path, sessions))
        spawn("nginx", "-p", tmp_path, "-c", "nginx.conf", "-e", "stderr")
        until(listens)
        return f"127.0.0.1:{free_port}"

    return start


@both_clients
@in_event_loop
async def test_streams_stay_within_the_limits_of_nginx(node, nginx, connect):
    keys = {f"{n:064}": "v" * 128 for n in range(16)}  # over 3,000 bytes
    async with connect(nginx(), retry_for=0) as client, busy(client, node):
        before = session_calls(node)
        for _ in range(16):
            await burst(client, 32, keys=keys)
        assert session_calls(node) - before == 16 * 32


@both_clients
@in_event_loop
async def test_calls_are_unary_after_the_service_is_removed(node, nginx, connect, tmp_path, monkeypatch):
    async with connect(nginx(), retry_for=0) as client, busy(client, node):
        (tmp_path / "removed").touch()
        monkeypatch.setattr("admit._session.session.MAX_AGE", 0)
        before = session_calls(node)
        await burst(client)
        assert session_calls(node) == before


@pytest.mark.parametrize("proxy", ["return 404", "return 403", "grpc_pass 127.0.0.1:{silent}"])
@in_event_loop
async def test_calls_are_unary_without_sessions(node, nginx, proxy, caplog, monkeypatch):
    caplog.set_level(logging.DEBUG, "admit")
    monkeypatch.setattr("admit._session.session.PING_TIMEOUT", 0.2)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        address = nginx(proxy.format(silent=silent.getsockname()[1]))
        for connect in (admit.AsyncClient, ThreadedClient):
            caplog.clear()
            async with connect(address, retry_for=0) as client:
                while "using unary calls" not in caplog.text:
                    await burst(client)
                for _ in range(3):
                    await burst(client)
            assert caplog.text.count("using unary calls") == 1


@both_clients
@in_event_loop
async def test_deadlines_hold_when_the_node_is_frozen(node, connect, monkeypatch):
    async with connect(retry_for=0) as client, busy(client, node):
        with monkeypatch.context() as patch:
            patch.setitem(Rpc.call.__kwdefaults__, "timeout", 0.2)
            node.send_signal(signal.SIGSTOP)
            os.waitpid(node.pid, os.WUNTRACED)
            errors = await asyncio.gather(*(burst(client, 1, wait=0) for _ in range(4)), return_exceptions=True)
            node.send_signal(signal.SIGCONT)
        assert [error.code for error in errors] == ["DEADLINE_EXCEEDED"] * 4


@in_event_loop
async def test_a_new_token_replaces_the_session(start_node, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("admit._credentials._RELOAD_INTERVAL", 0)
    run("admitctl", "certs", "init", "node=127.0.0.1", "--dir=.")
    token = tmp_path / "token"
    token.write_text(run("admitctl", "token", "new", "app", "--role=admin", "--file=tokens"))
    start_node(*POLICY, "--tls-cert=node.crt", "--tls-key=node.key", "--tokens-file=tokens")
    async with admit.AsyncClient(ca_cert="ca.crt", token_file=token, retry_for=0) as client:
        for _ in range(5):
            await burst(client)
        token.write_text("wrong")
        errors = await asyncio.gather(*(burst(client, 1) for _ in range(4)), return_exceptions=True)
        assert [error.code for error in errors] == ["UNAUTHENTICATED"] * 4


@pytest.fixture
def cluster(spawn, tmp_path):
    """Three nodes, with the leader last."""
    run("admitctl", "certs", "init", "n0", "n1", "n2", "--dir=.", cwd=tmp_path)
    peers = [f"127.0.0.1:{unused_port()}" for _ in range(3)]
    shared = (*POLICY, f"--join={','.join(peers)}", "--bootstrap-expect=3")
    nodes = []
    for n, peer in enumerate(peers):
        ports = ("--grpc-addr=127.0.0.1:0", "--http-addr=127.0.0.1:0", f"--peer-addr={peer}")
        certificates = ("--peer-ca=ca.crt", f"--peer-cert=n{n}.crt", f"--peer-key=n{n}.key")
        nodes.append(spawn("admitd", f"--data=n{n}", *shared, *ports, *certificates))
    for node in nodes:
        node.address = node.expect(r"gRPC on (127\.0\.0\.1:\d+)")[1]
    until(lambda: any(metric(node, "admit_raft_leader") for node in nodes))
    return sorted(nodes, key=lambda node: metric(node, "admit_raft_leader"))


@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP], ids=["killed", "frozen"])
@in_event_loop
async def test_failover_loses_and_doubles_no_permit(cluster, fault, monkeypatch):
    # On a busy machine a ping can time out, which would keep a client on unary calls for the whole test.
    monkeypatch.setattr("admit._session.session.RETRY_UNSUPPORTED", 1.0)
    *survivors, leader = cluster
    addresses, stop = [node.address for node in cluster], asyncio.Event()

    async def work(client, tenant, rate_only):
        used = 0
        while not stop.is_set():
            if rate_only:
                await client.take("counted", tenant)
            else:
                async with client.permit("counted", tenant, ttl=600):
                    pass
            used += 1
        last = await client.take("counted", tenant, report_limits=True)
        assert last.limits[0].remaining == 1_000_000 - used - 1

    async with admit.AsyncClient(addresses) as aio, ThreadedClient(addresses) as threads, asyncio.TaskGroup() as tasks:
        workers = [tasks.create_task(work((aio, threads)[n % 2], f"t{n}", rate_only=n < 6)) for n in range(16)]
        # In a thread, because slow scrapes on the loop would leave the workers no time to make these calls.
        await asyncio.to_thread(
            until, lambda: metric(leader, "admit_sessions_open") >= 2 and session_calls(leader) > 200
        )
        await eventually(lambda: not any(metric(node, "admit_sessions_open") for node in survivors))
        await asyncio.sleep(0.1)  # reading metrics blocks the loop, so let the load resume
        leader.send_signal(fault)
        await eventually(lambda: any(metric(node, "admit_raft_leader") for node in survivors))
        leader = max(survivors, key=lambda node: metric(node, "admit_raft_leader"))
        before = session_calls(leader, '"OK"')
        await eventually(lambda: metric(leader, "admit_sessions_open") >= 2 and session_calls(leader, '"OK"') > before)
        stop.set()
        await eventually(lambda: all(worker.done() for worker in workers))
    await eventually(lambda: metric(leader, "admit_permits_active") == 0)
