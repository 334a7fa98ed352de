"""Reads differences.toml, and checks that each entry has an allowed kind. A reviewer checks that it is true."""

import re
import tomllib
from dataclasses import dataclass
from pathlib import Path

FILE = Path(__file__).with_name("differences.toml")
CHANGELOG = Path(__file__).resolve().parents[2] / "CHANGELOG.md"

# A program can notice these kinds, so the changelog must list them.
LISTED_KINDS = ("wrong-result", "accepted-break")
KINDS = ("message", "private-name", "race", *LISTED_KINDS)


@dataclass(frozen=True)
class Difference:
    kind: str
    file: str
    old: str
    new: str
    changelog: str = ""

    def check(self, changelog: str) -> None:
        if self.kind not in KINDS:
            raise ValueError(f"kind is {self.kind!r}; unless it is one of {', '.join(KINDS)}, fix the product instead")
        if re.search(r"\b(skip(f|now|if)?|xfail|todo)\b", self.new, re.I):
            raise ValueError(f"new is {self.new!r}; restate the expectation instead of skipping the test")
        if self.kind in LISTED_KINDS and not self._is_listed(changelog):
            raise ValueError(f"changelog is {self.changelog!r}; quote a sentence from CHANGELOG.md's newest section")

    def _is_listed(self, changelog: str) -> bool:
        newest_section = changelog.split("\n## ")[1]
        return self.changelog.endswith(".") and self.changelog in newest_section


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
