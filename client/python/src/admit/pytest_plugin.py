"""The admit_node fixture. pytest loads this module when the package is installed."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack

import pytest

from .testing import Node


@pytest.fixture
def admit_node() -> Iterator[Callable[[str], Node]]:
    """Start throwaway admit nodes: `admit_node(policy)` returns an admit.testing.Node that ends with the test."""
    with ExitStack() as nodes:
        yield lambda policy: nodes.enter_context(Node(policy))
