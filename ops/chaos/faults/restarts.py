"""Copies restart while one in-sync copy keeps running, which is all that write-commit quorum-memory relies on."""

from faults import modes, wipes
from faults.fault import FAILOVER, fault
from fleet import IN_MEMORY, names
from needs import Need
from scene import Scene
from targets.local_node import local

RESTART = (Need.IN_MEMORY, Need.LOCAL, Need.LOAD, *FAILOVER)


@fault(*RESTART)
def restart_copies_in_turn(scene: Scene) -> str:
    """Kills or shuts down every copy of a shard, each as soon as the previous one is in sync again."""
    group = scene.group(scene.primary())
    scene.random.shuffle(group)
    for node in group:
        wipes.await_other_copies(scene, node)
        scene.random.choice((scene.kill, scene.terminate))(node)
        scene.start(node)
        scene.well()
    return "%s restarted in turn" % names(group)


@fault(*RESTART)
def restart_all_copies_but_one(scene: Scene) -> str:
    """Restarts all copies of a shard but one, which is paused meanwhile; none of them may replace it."""
    group = scene.group(scene.primary())
    survivor, *others = scene.random.sample(group, len(group))
    wipes.await_other_copies(scene, survivor)
    scene.kill(*others)  # They die first, so that none of them can remove the paused copy.
    with scene.frozen(survivor):
        scene.start(*others)
        scene.last(scene.random.uniform(1, 3))
    return "%s restarted while %s was paused, %s" % (names(others), survivor, scene.well())


@fault(*RESTART, Need.POWER)
def switch_and_unplug(scene: Scene) -> str:
    """Cuts the power of a copy while some nodes have switched from quorum back to quorum-memory."""
    fleet, chance = scene.fleet, scene.random
    victim = chance.choice(scene.group(scene.primary()))
    with modes.aof_enabled(scene):
        modes.switch(scene, "quorum")
        switched = chance.sample(fleet.nodes, chance.randint(1, len(fleet.nodes)))
        modes.set_mode(scene, switched, IN_MEMORY)
        wipes.await_other_copies(scene, victim)
        scene.cut_power(victim)
        # It returns with the earlier setting, as it would without CONFIG REWRITE, though its AOF may lack writes.
        local(victim).directives = {"appendonly": "yes", "write-commit": "quorum"}
        scene.start(victim)
        local(victim).directives = {}
        scene.well()
        modes.switch(scene, IN_MEMORY)
    return "%s lost power after %s had switched, %s" % (victim, names(switched), scene.well())
