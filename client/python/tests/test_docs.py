"""Runs the examples in the documentation, with the sample policy."""

import shutil
import sys
from http.client import HTTPConnection

import pytest
from programs import ROOT, TESTS, entries, run, save_examples

import admit

pytestmark = pytest.mark.slow("installs the package, and runs the manual's programs")

PIP = (sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check")


def wheel(directory):
    run(*PIP, "wheel", "--no-deps", "-w", directory, TESTS.parent)
    return next(directory.glob("*.whl"))


def git_url(directory):
    """Commit a copy of the package, so that uncommitted changes are tested too."""
    shutil.copytree(TESTS.parent, directory / "client/python", ignore=shutil.ignore_patterns(".venv", "*cache*"))
    shutil.copy(ROOT / ".gitignore", directory)
    git = ("git", "-C", directory, "-c", "user.name=test", "-c", "user.email=test@example.com")
    for command in (["init"], ["add", "."], ["commit", "--no-gpg-sign", "-m", "test"]):
        run(*git, *command)
    return f"git+{directory.as_uri()}#subdirectory=client/python"


@pytest.mark.parametrize("source", [wheel, git_url])
def test_quick_start_after_install(source, start_node, spawn, tmp_path):
    python = tmp_path / "venv/bin/python"
    run(sys.executable, "-m", "venv", "--without-pip", tmp_path / "venv")
    run(*PIP, "--python", python, "install", "--no-compile", source(tmp_path / "source"))
    assert list(tmp_path.glob("venv/lib/*/site-packages/admit/py.typed"))
    start_node()
    for page in ("docs/guides/sdk.md", "docs/reference/python.md"):
        save_examples(page, tmp_path)
    assert run(python, "producer.py", cwd=tmp_path) == "sending in lane transactional\n"
    worker = spawn(python, "worker.py")
    worker.expect("acme welcome")
    worker.terminate()
    assert worker.wait(30) == 0
    assert list(entries("due", "email")) == ["reminder"]
    assert run(python, "aio.py", cwd=tmp_path) == "TENANT_CAP max_active\n"


def test_events_example(start_node, spawn, tmp_path):
    (tmp_path / "policy.yaml").write_text("pools: [{name: email, events: {}}]")
    start_node("--policy-file", "policy.yaml")
    save_examples("docs/guides/sdk.md", tmp_path)
    with admit.Client() as client:
        client.schedule("email", "acme", "welcome", deadline_in=0.01)
    spawn(sys.executable, "alerts.py").expect("gave up on welcome for acme")


def test_asgi_example(start_node, spawn, tmp_path):
    start_node()
    save_examples("docs/guides/sdk.md", tmp_path)
    address = spawn(sys.executable, "-m", "uvicorn", "web:app", "--port=0").expect(r"http://(127\.0\.0\.1:\d+)")[1]
    connection = HTTPConnection(address, timeout=30)

    def get():
        connection.request("GET", "/", headers={"X-Tenant": "trial"})
        response = connection.getresponse()
        return response.status, response.getheader("Retry-After"), response.read()

    assert get() == (200, None, b"hello")
    with admit.Client() as client, client.permit("email", "trial"):
        assert get() == (429, "1", b"Too Many Requests\n")


def test_celery_example(start_node, redis_url, spawn, tmp_path):
    save_examples("docs/guides/queues.md", tmp_path)
    start_node("--policy-file", "policy.yaml")
    worker = spawn(sys.executable, "-m", "celery", "-A", "tasks", "worker", "-c1", "--without-mingle")
    spawn(sys.executable, "dispatcher.py")
    run(sys.executable, "producer.py", cwd=tmp_path)
    worker.expect("sent to ada@example.com")
