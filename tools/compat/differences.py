"""Reads differences.toml, and checks that each entry has an allowed kind. A reviewer checks that it is true."""

import re
import tomllib
from dataclasses import dataclass
from pathlib import Path

FILE = Path(__file__).with_name("differences.toml")

# A program can notice these kinds, so each entry must say why it is right.
EXPLAINED_KINDS = ("wrong-result", "accepted-break")
KINDS = ("message", "private-name", "race", *EXPLAINED_KINDS)


@dataclass(frozen=True)
class Difference:
    kind: str
    file: str
    old: str
    new: str
    why: str = ""

    def check(self) -> None:
        if self.kind not in KINDS:
            raise ValueError(f"kind is {self.kind!r}; unless it is one of {', '.join(KINDS)}, fix the product instead")
        if re.search(r"\b(skip(f|now|if)?|xfail|todo)\b", self.new, re.I):
            raise ValueError(f"new is {self.new!r}; restate the expectation instead of skipping the test")
        if self.kind in EXPLAINED_KINDS and not self.why.strip():
            raise ValueError(f"why is missing; an entry of kind {self.kind} must say why the behaviour has changed")


def parse(text: str) -> list[Difference]:
    try:
        entries = tomllib.loads(text).get("difference", [])
    except tomllib.TOMLDecodeError as error:
        raise ValueError(f"{FILE.name}: {error}") from None
    differences = []
    for number, entry in enumerate(entries, 1):
        try:
            difference = Difference(**entry)
            difference.check()
        except (TypeError, ValueError) as error:
            raise ValueError(f"{FILE.name}, entry {number} ({entry.get('file')}): {error}") from None
        differences.append(difference)
    return differences


def load() -> list[Difference]:
    return parse(FILE.read_text(encoding="utf-8-sig"))
