"""A standby and its source may run different releases."""

import os

import pytest

import resp
from conftest import skein_only
from support import harness
from support.admin_tool import Factory, admin, at
from support.standbys import KEY, await_same, single_nodes

PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE", "")
pytestmark = [skein_only, pytest.mark.upgrade,
              pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE; run ops/test --only upgrade")]


def test_a_standby_keeps_following_through_a_rollback_and_an_upgrade(make_node: Factory, start_link: Factory) -> None:
    source, standby = single_nodes(make_node)
    for node, binary in ((source, PREVIOUS), (standby, PREVIOUS), (standby, harness.BINARY), (source, harness.BINARY)):
        link = start_link(source, standby)
        source.call("INCR", KEY)
        await_same([source], [standby])
        link.stop()
        assert node.terminate() == 0
        node.binary = binary
        node.start().await_state("ok")
        with pytest.raises(resp.Error, match="READONLY"):
            standby.call("INCR", KEY)
    start_link(source, standby)
    assert source.call("INCR", KEY) == 5
    await_same([source], [standby])


def test_a_switchover_works_before_the_source_is_upgraded(make_node: Factory, start_link: Factory) -> None:
    source, standby = single_nodes(make_node)
    assert source.terminate() == 0
    source.binary = PREVIOUS
    source.start().await_state("ok")
    start_link(source, standby)
    source.call("INCR", KEY)
    admin("switchover", at(source), at(standby), "--accept-differences")
    assert standby.call("INCR", KEY) == 2
    await_same([standby], [source])
