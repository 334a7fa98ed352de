"""Runs the README's example."""

import re
import sys

import pytest
from programs import ROOT, run

pytestmark = pytest.mark.slow("sends a campaign in real time")

EXAMPLE = ROOT / "examples/campaign"


def block(language):
    return re.search(f"```{language}\n(.*?)```", (ROOT / "README.md").read_text(), re.S)[1]


def without_times(output):
    return re.sub(r"in \S+ s$", "in ... s", output, flags=re.M)


def test_the_readme_shows_the_examples_files():
    assert block("yaml") == (EXAMPLE / "policy.yaml").read_text()
    assert block("python") == (EXAMPLE / "send.py").read_text()


def test_other_tenants_finish_before_the_campaign(start_node):
    start_node("--policy-file", EXAMPLE / "policy.yaml")
    assert without_times(run(sys.executable, EXAMPLE / "send.py")) == without_times(block("text"))
