"""Runs the last release's tests against the working tree. `.ci/nightly compat` builds the product and calls this.

The tests run in a temporary copy of the working tree in which tests, guides and examples are the release's.
differences.toml restates single expectations there, so the rest of such a test still has to pass.
"""

import argparse
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from fnmatch import fnmatch
from pathlib import Path

import differences

ROOT = Path(__file__).resolve().parents[2]
LOGS = ROOT / "bin/compat"

# The release's tests that run its pages and examples. TestDist and TestSite need the files of `.ci/nightly release`.
GO_PAGES = (
    "TestDocs.*",
    "TestTheEnvoyPageIsTrue",
    "TestJavaExample",
    "TestRubyWorker",
    "TestLLMGatewayExample",
    "TestCampaign",
    "TestWebhookSimulationStart",
    "TestReplayOfAn.*",
    "TestHelmExtrasReachOnlyTheirPods",
)
PYTHON_PAGES = [
    f"client/python/tests/test_{name}.py"
    for name in ("docs", "gunicorn", "jobs_guide", "readme", "subscriptions", "testing", "webhooks")
]
TYPESCRIPT_PAGES = [f"client/typescript/test/{name}.test.mjs" for name in ("jobs-guide", "package", "subscriptions")]

# In these patterns, * also matches a slash. Guides and examples are programs that the tests run.
FROM_RELEASE = (
    "cmd/admitctl/testdata/*",
    "client/testdata/*",
    "client/python/examples/*",
    "client/python/tests/*",
    "client/typescript/test/conformance-*",
    "client/typescript/test/servers.mjs",
    *TYPESCRIPT_PAGES,
    "e2e/*",
    "docs/*",
    "examples/*",
    "README.md",
)
# This script runs the examples in today's help.
NEVER_FROM_RELEASE = ("cmd/admitctl/testdata/script/examples.txtar",)

# -trimpath lets temporary copies share the build cache.
GO_TEST = "go test -trimpath -count=1 -timeout 30m -v"
PYTEST = "client/python/.venv/bin/python -m pytest -v -n 2"
NODE_TEST = "node --test --test-concurrency=2 --test-reporter=tap"


@dataclass(frozen=True)
class Suite:
    command: str
    files: list[str]
    passed_line: str = r"^ *--- PASS: "


def suites_in(tree: Path) -> dict[str, Suite]:
    proxy_source = "".join(file.read_text() for file in tree.glob("e2e/proxy*_test.go"))
    proxy_tests = "|".join(re.findall(r"^func (Test\w+)", proxy_source, re.M))
    return {
        "admitctl": Suite(f"{GO_TEST} -run ^TestScripts$", ["./cmd/admitctl"], passed_line=r"--- PASS: TestScripts/"),
        "conformance": Suite(f"{GO_TEST} -p 1 -skip ^TestBursts$", ["./e2e/conformance", "./e2e/middleware"]),
        "proxy": Suite(f"{GO_TEST} -run ^({proxy_tests})$", ["./e2e"]),
        "pages": Suite(f"{GO_TEST} -p 1 -run ^({'|'.join(GO_PAGES)})$", ["./e2e", "./e2e/deploy"]),
        "pages-agents": Suite(f"env ADMIT_NIGHTLY=1 {GO_TEST}", ["./e2e/agents"]),
        "pages-python": Suite(PYTEST, PYTHON_PAGES, passed_line=r"\bPASSED\b"),
        "pages-typescript": Suite(NODE_TEST, TYPESCRIPT_PAGES, passed_line=r"^ *ok \d+ (?!.*# SKIP)"),
    }


def is_from_release(name: str) -> bool:
    return name not in NEVER_FROM_RELEASE and any(fnmatch(name, pattern) for pattern in FROM_RELEASE)


def assemble(tree: Path, release: Path) -> None:
    listed = subprocess.check_output(["git", "ls-files", "-zco", "--exclude-standard"], cwd=ROOT, text=True)
    released = (str(file.relative_to(release)) for file in release.rglob("*"))
    sources = {name: ROOT / name for name in listed.split("\0") if not is_from_release(name)}
    sources |= {name: release / name for name in released if is_from_release(name)}
    for name, source in sources.items():
        if source.is_file():
            (tree / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(source, tree / name)  # with its time, or make would install the SDKs again
    shutil.copytree(ROOT / "client/typescript/dist", tree / "client/typescript/dist")
    for name in ("client/python/.venv", "client/typescript/node_modules"):
        (tree / name).symlink_to(ROOT / name)


def apply_differences(tree: Path) -> None:
    for entry in differences.load():
        if not is_from_release(os.path.normpath(entry.file)):
            sys.exit(f"{differences.FILE}: {entry.file} is part of today's product; name one of the release's tests")
        file = tree / entry.file
        text, count = re.subn(entry.old, entry.new, file.read_text(), flags=re.M)
        if count == 0:
            sys.exit(f"{differences.FILE}: {entry.old!r} is not in the release's {entry.file}; correct or remove it")
        file.write_text(text)


def run_suite(tree: Path, suite: Suite, runner_args: str, log: Path) -> bool:
    """Print a suite's result, and its output if it failed. A suite in which no test passed has failed."""
    began = time.monotonic()
    command = [*suite.command.split(), *shlex.split(runner_args), *suite.files]
    env = os.environ | {"CI": "true"}  # a test that lacks a program fails instead of being skipped
    with log.open("w") as file:
        code = subprocess.call(command, cwd=tree, env=env, stdout=file, stderr=file)
    output = log.read_text(errors="replace")
    passed = len(re.findall(suite.passed_line, output, re.M))
    ok = code == 0 and passed > 0
    if not ok:
        print(output)
    print(f"{'ok' if ok else 'FAILED'} {log.stem}: {passed} tests passed in {time.monotonic() - began:.0f} s ({log})")
    sys.stdout.flush()
    return ok


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("source", type=Path, help="a directory with the release's source")
    parser.add_argument("suites", nargs="*", help="default: all")
    parser.add_argument("--runner-args", default="", help="further arguments of go test, pytest or node")
    args = parser.parse_args()
    LOGS.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="admit-compat-") as directory:
        tree = Path(directory)
        assemble(tree, args.source)
        apply_differences(tree)
        suites = suites_in(tree)
        names = args.suites or list(suites)
        for name in names:
            if name not in suites:
                sys.exit(f"SUITES: {name!r} is unknown; choose from {' '.join(suites)}")
        logs = {name: LOGS / f"{name}.log" for name in names}
        results = [run_suite(tree, suites[name], args.runner_args, log) for name, log in logs.items()]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
