"""An operator adds and removes shards, as docs/scaling.md describes."""

from typing import Sequence

import resp
from errors import await_true
from fleet import names
from node import Node
from production.cluster import ADMIN, APP, Machine, machine
from production.plugins import OPERATOR, step
from production.stage import Stage
from production.steps.passwords import rotate
from slots import SLOTS
from targets import net
from targets.local import write_hosts


def _set_primaries(stage: Stage, node: Machine, count: int) -> None:
    stage.site.admin.on(node, "config", "set", "cluster-primaries", count)
    stage.site.setup.directives["cluster-primaries"] = count


def _introduce(member: Node, node: Node) -> bool:
    """Returns whether the member knows the node. A handshake expires if the node starts slowly, so MEET is repeated."""
    rows = [row for row in member.view().values() if row.address[0] == node.announced]
    if not rows:
        member.call("CLUSTER", "MEET", node.announced, net.PORT)
    return any("handshake" not in row.flags for row in rows)


def _add_shard(stage: Stage, nodes: Sequence[Machine], introduce: bool = False) -> str:
    fleet, count = stage.fleet, len(stage.fleet.roles()) + 1
    member = stage.member()
    _set_primaries(stage, member, count)
    stage.note("add " + names(nodes))
    for node in nodes:
        if node.pid:
            stage.terminate(node)
        node.id = ""
        node.start()
    fleet.nodes = [*fleet.nodes, *nodes]
    for node in nodes if introduce else ():
        await_true(lambda: _introduce(member, node), fleet.patience, "%s is not met" % node, 0.2)
    for node in nodes:
        node.await_start()
    write_hosts(fleet.nodes)
    stage.well()
    await_true(lambda: sum(len(node.slots()) for node in nodes) >= SLOTS // count - count, 2 * fleet.patience,
               "the new shard does not get its share of the slots", 0.2)
    return "%s added" % names(nodes)


def _remove_node(stage: Stage, node: Node) -> None:
    """Does what redis-cli --cluster del-node does, or resets the node completely as the Helm chart does."""
    fleet = stage.fleet
    followed = node is stage.site.follower.node
    stage.note("remove %s%s" % ("the follower's node " * followed, node))
    if followed:  # It keeps running, so that the follower still gets answers from it. It must not join again.
        node.call("CONFIG", "SET", "cluster-seeds", "")

    def forgotten() -> bool:
        knowing = [other for other in fleet.others(node) if node.id in other.view()]
        for other in knowing:
            try:
                other.call("CLUSTER", "FORGET", node.id)
            except resp.Error as error:
                if "Unknown node" not in str(error):  # It has heard of the removal from another node.
                    raise
        return not knowing
    await_true(forgotten, fleet.patience, "%s cannot be forgotten" % node, 0.1)
    fleet.nodes = fleet.others(node)
    await_true(lambda: node.call("CLUSTER", "RESET", stage.random.choice(("SOFT", "HARD"))), fleet.patience,
               "%s cannot be reset" % node, 0.1)
    if not followed:
        node.end(clean=True)
        node.await_end(clean=True)
    stage.retired.append(machine(node))


def _remove_shard(stage: Stage, primary: Node) -> str:
    leaving = stage.group(primary)[::-1]
    staying = stage.fleet.others(*leaving)
    stage.note("drain %s" % primary)
    stage.site.admin.on(machine(primary), "drain", "--yes")
    _set_primaries(stage, machine(staying[0]), len(stage.roles) - 1)
    write_hosts(staying)
    for node in sorted(leaving, key=lambda node: "master" in node.myself().flags):
        _remove_node(stage, node)
    return "%s removed, %s" % (names(leaving), stage.well())


def _followed_shard(stage: Stage) -> Node | None:
    return next((primary for primary in stage.roles if stage.site.follower.node in stage.group(primary)), None)


def _other_shard(stage: Stage) -> Node:
    return next(primary for primary in stage.primaries(2) if primary is not _followed_shard(stage))


@step(OPERATOR)
def grow(stage: Stage) -> str:
    """Starts the nodes of another shard, which gets its slots automatically."""
    spares = [node for node in stage.cluster.machines if node not in stage.fleet.nodes]
    return _add_shard(stage, spares[-len(stage.group(stage.primary())):]) if spares else "no machine is free"


@step(OPERATOR)
def shrink(stage: Stage) -> str:
    """Drains a shard, and removes its nodes."""
    return _remove_shard(stage, _other_shard(stage))


@step(OPERATOR)
def remove_followed_node(stage: Stage) -> str:
    """Removes the shard of the node whose address the follower was given."""
    return _remove_shard(stage, _followed_shard(stage) or stage.primary())


@step(OPERATOR)
def shrink_and_grow_again(stage: Stage) -> str:
    """Removes a shard, replaces a password, and brings the nodes back with their old directories and settings."""
    removed = _remove_shard(stage, _other_shard(stage))
    rotate(stage, stage.random.choice((ADMIN, APP)))
    returning, stage.retired = stage.retired, []
    # The members ignore a forgotten ID for a minute, unless an operator introduces it.
    added = _add_shard(stage, returning, introduce=True)
    for node in returning:
        node.directives["requirepass"] = stage.cluster.passwords[ADMIN]
    return "%s, %s again" % (removed, added)
