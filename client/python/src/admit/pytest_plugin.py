"""The admit_node fixture. pytest loads this module when the package is installed."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack

import pytest

from ._connection import redirect
from .testing import Node


@pytest.fixture
def admit_node() -> Iterator[Callable[[str], Node]]:
    """Start throwaway admit nodes: `admit_node(policy)` returns an admit.testing.Node that ends with the test.

    Clients that were given no addresses use the test's latest node, even if your application created them at import.
    """
    with ExitStack() as nodes:

        def start(policy: str) -> Node:
            node = nodes.enter_context(Node(policy))
            nodes.enter_context(redirect(node.client._config))
            return node

        yield start
