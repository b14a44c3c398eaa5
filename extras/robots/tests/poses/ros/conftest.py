"""A swarm of one node, which the tests of bridges share."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.ports import find_free_ports
from tmesh.node.testnet import folders, running


@pytest.fixture(scope="module")
def lone_node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    with running(folders(tmp_path_factory.mktemp("lone"), 1, find_free_ports(1))) as nodes:
        yield next(iter(nodes))
