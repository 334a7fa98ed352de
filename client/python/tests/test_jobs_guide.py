"""Follows the job guides in Python. A comment shows what its line prints, and a text block what the worker prints."""

import re
import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest
from programs import ROOT, Process, run, until

pytestmark = pytest.mark.slow("runs the guide's workers")


def shape(output: str) -> str:
    """Drop the timestamps, and the column widths that depend on them."""
    return re.sub(r" +", " ", re.sub(r"\d{4}-\S+Z", "TIME", output))


def work(program: str, lines: int, directory: Path) -> str:
    """Run a worker until it has printed that many lines, and return its output."""
    log = directory / "worker.log"
    with log.open("w") as file, subprocess.Popen([sys.executable, "-c", program], stdout=file, cwd=directory) as worker:
        try:
            until(lambda: worker.poll() is not None or log.read_text().count("\n") >= lines)
            worker.send_signal(signal.SIGTERM)
            assert worker.wait(30) == 0
        finally:
            worker.kill()
    return log.read_text()


@pytest.mark.parametrize("page", ["jobs.md", "polling.md"])
def test_guide(start_node: Callable[[], Process], tmp_path: Path, page: str) -> None:
    start_node()
    setup = worker = ""
    last_run = None
    for language, block in re.findall(r"```(\w*)\n(.*?)```", (ROOT / "docs/guides" / page).read_text(), re.S):
        match language:
            case "yaml":
                (tmp_path / block.split()[1]).write_text(block)
            case "console":
                for step in re.split(r"(?m)^\$ ", block)[1:]:
                    command, _, output = step.partition("\n")
                    assert shape(run("sh", "-c", f"exec 2>&1; {command}", cwd=tmp_path)) == shape(output), command
            case "python" if not setup:
                setup = block
            case "python" if ".work(" in block:
                worker = setup + block
            case "python":
                assert run(sys.executable, "-c", setup + block).splitlines() == re.findall(r"  # (.*)", block), block
            case "text":
                assert work(worker, block.count("\n"), tmp_path) == block
                last_run = worker
            case _:
                assert language == "js", f"no test runs this block:\n{block}"
    assert last_run == worker, "the page shows no output of its last worker"
