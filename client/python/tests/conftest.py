import os
import shutil

import pytest
from fake_cluster import FakeCluster
from programs import ROOT, TESTS, Process, run, unused_port

import admit


def pytest_collection_modifyitems(items):
    for item in items:
        for mark in item.iter_markers():
            if mark.name in ("slow", "nightly") and not mark.args:
                raise pytest.UsageError(f'{item.nodeid}: give the mark a reason, as in {mark.name}("starts Celery")')
            if mark.name == "nightly" and not os.environ.get("ADMIT_NIGHTLY"):
                item.add_marker(pytest.mark.skip(f"nightly: {mark.args[0]} (ADMIT_NIGHTLY=1 runs it)"))


@pytest.fixture(scope="session", autouse=True)
def environment(tmp_path_factory):
    binaries = os.environ.get("ADMIT_BIN_DIR")
    if not binaries:
        binaries = tmp_path_factory.mktemp("bin")
        run("go", "build", "-o", binaries, "./cmd/...", cwd=ROOT)
    for name in [name for name in os.environ if name.startswith("ADMIT_")]:
        del os.environ[name]
    os.environ.update(PATH=f"{binaries}{os.pathsep}{os.environ['PATH']}", PYTHONUNBUFFERED="1")


@pytest.fixture
def spawn(tmp_path):
    started = []

    def start(*command, cwd=tmp_path):
        started.append(Process(command, tmp_path / f"{len(started)}.log", cwd=cwd))
        return started[-1]

    yield start
    for process in reversed(started):
        process.kill_group()


@pytest.fixture
def start_node(spawn, monkeypatch):
    def start(*flags):
        node = spawn("admitd", "--data=data", "--grpc-addr=127.0.0.1:0", "--http-addr=127.0.0.1:0", *flags)
        node.address = node.expect(r"gRPC on (127\.0\.0\.1:\d+)")[1]
        monkeypatch.setenv("ADMIT_ADDR", node.address)
        return node

    return start


@pytest.fixture
def node(start_node):
    return start_node("--test-mode", "--policy-file", TESTS / "policy.yaml")


@pytest.fixture
def client(node):
    with admit.Client(node.address) as client:
        yield client


@pytest.fixture(params=["blocking", "asyncio"])
def fake_cluster(request, monkeypatch):
    return FakeCluster(monkeypatch, request.param == "blocking")


@pytest.fixture
def redis_url(spawn, monkeypatch, free_port):
    if not shutil.which("redis-server") and os.environ.get("CI") != "true":
        pytest.skip("redis-server is not installed")
    spawn("redis-server", "--bind", "127.0.0.1", "--port", str(free_port), "--save", "").expect("Ready to accept")
    url = f"redis://127.0.0.1:{free_port}"
    monkeypatch.setenv("REDIS_URL", url)
    return url


@pytest.fixture
def free_port():
    return unused_port()


@pytest.fixture
def short_ttl(monkeypatch):
    """For Celery tests that wait for a renewal, a resend or an expiry. The others keep their claims through a stall."""
    monkeypatch.setenv("CLAIM_TTL", "2")
