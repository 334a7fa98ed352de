"""Copies the manual, and every file that it links to, into one tree for Sphinx.

The pages are plain Markdown that also reads well in the repository, so the navigation and the tabs are added here.
"""

import os
import re
import shutil
from pathlib import Path

from tabs import section_tabs

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
INDEX = DOCS / "README.md"
GENERATED = "<!-- generated -->"  # a tool writes the rest of the page

_CODE_OR_LINK = re.compile(r"(?ms)^ *```.*?^ *```|\[([^][]*)\]\(([^):#\s]+)(#[^)]*)?\)|`[^`]*`")
_LANGUAGES = {"python": "Python", "js": "TypeScript", "go": "Go"}
_BLOCK = rf"^```({'|'.join(_LANGUAGES)})\n(?:(?!```).*\n)*```\n"


def _site_path(file: Path) -> Path:
    path = file.relative_to(DOCS) if file.is_relative_to(DOCS) else "project" / file.relative_to(ROOT)
    return path.with_name("index.md") if path.name == "README.md" else path


def _relink(page: Path, linked: list[Path]) -> str:
    """Return the page with its links pointing into the site, and add their targets to `linked`."""

    def replace(match: re.Match[str]) -> str:
        if not match[2]:
            return match[0]
        target = (page.parent / match[2]).resolve()
        if not target.exists():
            raise SystemExit(f"{page.relative_to(ROOT)} links to {match[2]}, which does not exist")
        if target.is_dir():
            return match[1]
        linked.append(target)
        return f"[{match[1]}]({os.path.relpath(_site_path(target), _site_path(page).parent)}{match[3] or ''})"

    return _CODE_OR_LINK.sub(replace, page.read_text())


def _tabs(run: re.Match[str]) -> str:
    """Turn adjacent code blocks into tabs, if each is in another language."""
    blocks = list(re.finditer(_BLOCK, run[0], re.M))
    if len({block[1] for block in blocks}) < len(blocks):
        return run[0]
    items = "".join(f"````{{tab-item}} {_LANGUAGES[b[1]]}\n:sync: {b[1]}\n{b[0]}````\n" for b in blocks)
    return f"`````{{tab-set}}\n{items}`````\n\n"


def _navigation(index: str) -> str:
    """Return a part of the sidebar for each section of the index, with the pages that it links to."""
    parts = []
    for section in index.split("\n## ")[1:]:
        pages = "".join(f"{title} <{page}>\n" for title, page in re.findall(r"\[([^]]+)\]\(([^)#]+)\.md\)", section))
        parts.append(f"\n```{{toctree}}\n:hidden:\n:caption: {section.splitlines()[0]}\n\n{pages}```\n")
    return "".join(parts)


def stage(tree: Path) -> None:
    pending = [INDEX]
    while pending:
        file = pending.pop()
        if (copy := tree / _site_path(file)).exists():
            continue
        copy.parent.mkdir(parents=True, exist_ok=True)
        if file.suffix != ".md":
            shutil.copy(file, copy)
            continue
        text = re.sub(rf"(?m)(?:{_BLOCK}\n?){{2,}}", _tabs, _relink(file, pending))
        text = section_tabs(text)
        hidden = "" if file.is_relative_to(DOCS) else "no-search: true\n"  # design notes would crowd the results
        copy.write_text(text + _navigation(text) if file == INDEX else f"---\norphan: true\n{hidden}---\n{text}")
