"""Turns the sections between <!-- tabs --> and <!-- /tabs --> into tabs, named by their third-level headings."""

import re

_TAB_SET = re.compile(r"(?ms)^<!-- tabs -->\n(.*?)^<!-- /tabs -->\n")


def _tab_set(match: re.Match[str]) -> str:
    tabs = (section.partition("\n") for section in re.split(r"(?m)^### ", match[1])[1:])
    items = "".join(f"````{{tab-item}} {name}\n{body}````\n" for name, _, body in tabs)
    return f"`````{{tab-set}}\n{items}`````\n"


def section_tabs(page: str) -> str:
    return _TAB_SET.sub(_tab_set, page)
