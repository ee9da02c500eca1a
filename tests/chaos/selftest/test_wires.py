"""The proxy delays and cuts replication between real nodes, in the direction that it is told."""

import pathlib
import time

import pytest

from driver import local_fleet
from errors import await_true

pytestmark = pytest.mark.slow


def test_delay_and_a_cut_one_way(tmp_path: pathlib.Path) -> None:
    with local_fleet(tmp_path, "--primaries=1", "--timeout=15000") as fleet, fleet.nodes[0].client() as client:
        primary, replica = fleet.nodes
        fleet.net.delay([primary], [replica], 0.3)
        began = time.monotonic()
        assert client.pipeline([("SET", "a", 1), ("WAIT", 1, 5000)])[1] == 1
        assert time.monotonic() - began >= 0.3
        fleet.net.heal()

        fleet.net.cut([replica], [primary])
        client.call("SET", "b", 1)
        await_true(lambda: replica.call("DBSIZE") == 2, 10, "the other direction is cut, too")
        assert client.call("WAIT", 1, 200) == 0
        fleet.net.heal()
        assert client.call("WAIT", 1, 5000) == 1
