"""Copies VERSION into the manifests, which must state it so that the SDKs install from a checkout."""

import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
VERSION = (ROOT / "VERSION").read_text().strip()

_NPM = r'("name": "@admitd/client",\s+"version": ")[^"]*'
_MANIFESTS = {
    "client/python/pyproject.toml": r'(?m)^(version = ")[^"]*',
    "client/typescript/package.json": _NPM,
    "client/typescript/package-lock.json": _NPM,
    "deploy/helm/admit/Chart.yaml": r"(?m)^(version: ).*",
}


def sync(*, check: bool) -> None:
    if not re.fullmatch(r"\d+\.\d+\.\d+", VERSION):
        sys.exit(f"VERSION is {VERSION!r}; write three numbers, such as 1.2.0, which pip, npm and Helm all accept")
    for name, pattern in _MANIFESTS.items():
        old = (ROOT / name).read_text()
        if (new := re.sub(pattern, rf"\g<1>{VERSION}", old)) != old:
            if check:
                sys.exit(f"{name} does not have version {VERSION}; run python3 tools/dist/version.py")
            (ROOT / name).write_text(new)


if __name__ == "__main__":
    sync(check=False)
