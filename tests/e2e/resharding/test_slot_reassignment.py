"""CLUSTER DELSLOTS and ADDSLOTS in one transaction, as `redis-cli --cluster fix` sends them."""

from collections.abc import Callable
from typing import Any

import pytest

import resp
from conftest import skein_only
from support import harness

pytestmark = skein_only


@pytest.fixture
def nodes(make_cluster: Callable[..., list[harness.Node]]) -> list[harness.Node]:
    """The first node owns the slots up to 8191."""
    return make_cluster(2)


def transaction(node: harness.Node, *subcommands: str) -> list[Any]:
    """Returns the replies, with each error as its text."""
    with node.client() as client:
        replies = client.pipeline([("MULTI",), *(("CLUSTER", *text.split()) for text in subcommands), ("EXEC",)])[-1]
    return [str(reply) if isinstance(reply, resp.Error) else reply for reply in replies]


def own_slots(node: harness.Node) -> str:
    return str(harness.slots_by_node(node)[node.node_id()])


@pytest.mark.parametrize("suffix, slots", [("", "5"), ("", "7 5"), ("RANGE", "0 9 8000 8191")])
def test_the_cluster_stays_up_when_an_owner_reassigns_its_slots(nodes: list[harness.Node], suffix: str,
                                                                slots: str) -> None:
    owner = nodes[0]
    logged = len(owner.log_text())
    replies = transaction(owner, "DELSLOTS%s %s" % (suffix, slots), "ADDSLOTS%s %s" % (suffix, slots), "BUMPEPOCH")
    assert replies[:2] == [b"OK", b"OK"] and replies[2].startswith((b"BUMPED", b"STILL"))
    assert "cluster state changed" not in owner.log_text()[logged:]
    assert own_slots(owner) == "0-8191"
    assert owner.info("commandstats")["cmdstat_cluster|delslots" + suffix.lower()].startswith("calls=1,")


def test_a_reassigned_slot_is_still_migrating(nodes: list[harness.Node]) -> None:
    owner, target = nodes
    owner.call("CLUSTER", "SETSLOT", 5, "MIGRATING", target.node_id())
    assert transaction(owner, "DELSLOTS 5", "ADDSLOTS 5") == [b"OK", b"OK"]
    assert ("[5->-%s]" % target.node_id()).encode() in owner.call("CLUSTER", "NODES")


def test_other_pairs_are_executed(nodes: list[harness.Node]) -> None:
    first = nodes[0]
    assert transaction(first, "DELSLOTS 5 5", "ADDSLOTS 5 5") == ["ERR Slot 5 specified multiple times"] * 2
    assert transaction(first, "DELSLOTS 16384", "ADDSLOTS 16384") == ["ERR Invalid or out of range slot"] * 2
    assert transaction(first, "DELSLOTS 0 1", "ADDSLOTS 1") == [b"OK", b"OK"]
    assert transaction(first, "DELSLOTS 1") == [b"OK"]
    assert own_slots(first) == "2-8191"
    assert transaction(first, "DELSLOTS 8192", "ADDSLOTS 8192", "BUMPEPOCH")[:2] == [b"OK", b"OK"]
    assert own_slots(first) == "2-8192"


def test_both_commands_need_their_permission_at_exec(nodes: list[harness.Node]) -> None:
    owner = nodes[0]
    owner.call("ACL", "SETUSER", "operator", "on", "nopass", "+@all")
    with owner.client() as client:
        client.pipeline([("AUTH", "operator", "any"), ("MULTI",), ("CLUSTER", "DELSLOTS", 5),
                         ("CLUSTER", "ADDSLOTS", 5)])
        owner.call("ACL", "SETUSER", "operator", "-cluster|delslots", "-cluster|addslots")
        with pytest.raises(resp.Error, match="^EXECABORT .* NOPERM"):
            client.call("EXEC")
