"""Writes the API and command references into docs/reference. With --check, it fails if one is outdated instead."""

import sys

import api_reference
import code_references
from pages import DOCS, GENERATED
from protos import Protos


def main() -> int:
    generated = {
        "api": api_reference.markdown(Protos()),
        "admitd": code_references.commands("admitd"),
        "admitctl": code_references.commands("admitctl"),
    }
    outdated = False
    for name, text in generated.items():
        page = DOCS / "reference" / f"{name}.md"
        before = page.read_text()
        after = f"{before.partition(GENERATED)[0]}{GENERATED}\n\n{text.strip()}\n"
        if sys.argv[1:] != ["--check"]:
            page.write_text(after)
        elif after != before:
            print(f"docs/reference/{page.name} is outdated; run make generate", file=sys.stderr)
            outdated = True
    return int(outdated)


if __name__ == "__main__":
    sys.exit(main())
