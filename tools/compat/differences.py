"""Reads differences.toml, and checks that each entry has an allowed kind. A reviewer checks that it is true."""

import re
import tomllib
from dataclasses import dataclass
from pathlib import Path

FILE = Path(__file__).with_name("differences.toml")
CHANGELOG = Path(__file__).resolve().parents[2] / "CHANGELOG.md"

KINDS = ("message", "private-name", "race", "wrong-result")
# 0.2.0 and 0.3.0 changed what the tests of these releases expect. Never add a release here.
EXEMPT_RELEASES = {"97d4fb88", "03f74471"}
EXEMPT_KINDS = ("added-output", "changed-behaviour")


@dataclass(frozen=True)
class Difference:
    kind: str
    releases: list[str]
    file: str
    old: str
    new: str
    changelog: str = ""

    def check(self, changelog: str) -> None:
        if not isinstance(self.releases, list) or not self.releases:
            raise ValueError(f"releases is {self.releases!r}; list at least one commit")
        exempt = set(self.releases) <= EXEMPT_RELEASES
        if self.kind not in (KINDS + EXEMPT_KINDS if exempt else KINDS):
            raise ValueError(f"kind is {self.kind!r}; unless it is one of {', '.join(KINDS)}, fix the product instead")
        if exempt:
            return
        if re.search(r"\b(skip(f|now|if)?|xfail|todo)\b", self.new, re.I):
            raise ValueError(f"new is {self.new!r}; restate the expectation instead of skipping the test")
        if self.kind == "wrong-result" and not all(self._is_listed_after(r, changelog) for r in self.releases):
            raise ValueError(f"changelog is {self.changelog!r}; quote the fix's first sentence from CHANGELOG.md")

    def _is_listed_after(self, release: str, changelog: str) -> bool:
        newer, found, _ = changelog.partition(f"commit {release}")
        return bool(found) and self.changelog.endswith(".") and f"\n- {self.changelog}" in newer


def parse(text: str, changelog: str) -> list[Difference]:
    try:
        entries = tomllib.loads(text).get("difference", [])
    except tomllib.TOMLDecodeError as error:
        raise ValueError(f"{FILE.name}: {error}") from None
    differences = []
    for number, entry in enumerate(entries, 1):
        try:
            difference = Difference(**entry)
            difference.check(changelog)
        except (TypeError, ValueError) as error:
            raise ValueError(f"{FILE.name}, entry {number} ({entry.get('file')}): {error}") from None
        differences.append(difference)
    return differences


def load() -> list[Difference]:
    return parse(FILE.read_text(encoding="utf-8-sig"), CHANGELOG.read_text(encoding="utf-8"))
