"""Builds the files of a release into dist/. It publishes nothing. Run it with `make dist`."""

import argparse
import hashlib
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from server_packages import PROGRAMS, WHEEL_PLATFORMS, pack_npm, pack_wheel
from version import ROOT, VERSION, sync

DIST = ROOT / "dist"


def run(*command: str | Path, cwd: Path = ROOT) -> None:
    subprocess.run(command, cwd=cwd, env={**os.environ, "VERSION": VERSION}, check=True)


def build_archives(targets: list[str], work: Path) -> None:
    # GoReleaser takes its targets and its output directory only from the file.
    config = re.sub("targets: .*", f"targets: {targets}", (ROOT / ".goreleaser.yaml").read_text())
    (work / "goreleaser.yaml").write_text(f"{config}dist: {work / 'out'}\n")
    run("goreleaser", "release", "--snapshot", "--config", work / "goreleaser.yaml")
    for archive in work.glob("out/*.tar.gz"):
        shutil.move(archive, DIST)


def build(targets: list[str], work: Path) -> None:
    shutil.rmtree(DIST, ignore_errors=True)
    DIST.mkdir()
    build_archives(targets, work)
    for target in targets:
        (programs := work / target).mkdir()
        run("tar", "-xzf", DIST / f"admit_{VERSION}_{target}.tar.gz", *PROGRAMS, cwd=programs)
        pack_wheel(programs, target, DIST)
        pack_npm(programs, target, DIST)
    run(sys.executable, "-m", "flit_core.wheel", "--outdir", DIST, "client/python")
    run("npm", "pack", "--loglevel=error", "--pack-destination", DIST, cwd=ROOT / "client/typescript")
    run("git", "archive", "--prefix=admit/", "-o", DIST / f"admit_{VERSION}_source.tar.gz", "HEAD")  # the Go SDK
    run("helm", "package", "--app-version", VERSION, "--destination", DIST, "deploy/helm/admit")
    sums = [f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n" for file in sorted(DIST.iterdir())]
    (DIST / "checksums.txt").write_text("".join(sums))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("targets", choices=["all", "host", *WHEEL_PLATFORMS])
    chosen = parser.parse_args().targets
    if missing := [tool for tool in ("go", "goreleaser", "helm", "npm") if not shutil.which(tool)]:
        sys.exit(f"missing {', '.join(missing)}: put them on PATH, or use .ci/run dist, which installs them")
    sync(check=True)
    if chosen == "host":
        chosen = "_".join(subprocess.check_output(["go", "env", "GOHOSTOS", "GOHOSTARCH"], text=True).split())
    with TemporaryDirectory() as work:
        build(list(WHEEL_PLATFORMS) if chosen == "all" else [chosen], Path(work))


if __name__ == "__main__":
    main()
