"""Builds the manual as a static site in site/. Any warning, such as a broken link, fails it."""

import json
import shutil
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from openapi_spec_validator import validate
from sphinx.cmd.build import build_main

import code_references
import openapi
from pages import GENERATED, ROOT, stage
from protos import Protos

SITE = ROOT / "site"
DOWNLOAD = 'Download the <a href="../openapi.json">OpenAPI file</a> of the HTTP API.'


def main() -> int:
    protos, version = Protos(), (ROOT / "VERSION").read_text().strip()
    validate(spec := openapi.describe(protos, version))
    generated = {
        "python": code_references.python(),
        "typescript": code_references.typescript(),
        "go": code_references.go(),
    }
    shutil.rmtree(SITE, ignore_errors=True)
    SITE.mkdir()
    (SITE / "openapi.json").write_text(json.dumps(spec, indent=1) + "\n")
    with TemporaryDirectory() as source, TemporaryDirectory() as cache:
        stage(Path(source))
        for name, text in generated.items():
            page = Path(source, "reference", f"{name}.md")
            page.write_text(page.read_text().partition(GENERATED)[0] + text)
        api = Path(source, "reference/api.md")
        api.write_text(api.read_text().replace(GENERATED, DOWNLOAD))
        settings = ["--conf-dir", str(Path(__file__).parent), "--doctree-dir", cache, "--define", f"release={version}"]
        return build_main(["--quiet", "--fail-on-warning", *settings, source, str(SITE)])


if __name__ == "__main__":
    sys.exit(main())
