"""A node keeps answering on the cluster bus, but cannot do all of its work.

With write-commit quorum, every shard must accept writes again within a deadline, while the fault lasts.
"""

import contextlib
import time
from typing import Callable, ContextManager, Iterator

import resp
from errors import await_true
from faults import disks
from faults.fault import FAILOVER, Fault, fault
from faults.victims import Victims
from needs import Need
from node import Node
from scene import Scene

PARTIAL = (Need.PROMISE, Need.SKEIN, Need.LINEAR, Need.LOAD, *FAILOVER)
HOUR = 3600


@contextlib.contextmanager
def long_command(victims: Victims, node: Node, lead: float = 0) -> Iterator[None]:
    """The command outlasts a deadline that begins up to `lead` node timeouts from now."""
    seconds = lead * victims.scene.fleet.timeout + victims.deadline + 1
    victims.scene.note("%s runs a command that takes %.0f s" % (node, seconds))
    with node.client(seconds + victims.scene.fleet.patience) as client:
        client.send_raw(resp.encode("DEBUG", "SLEEP", seconds))
        yield
        # A change of role closes the connection, and a replaced primary may refuse to reply.
        with contextlib.suppress(ConnectionError, resp.Error):
            client.reply()


@contextlib.contextmanager
def _closed_port(victims: Victims, node: Node) -> Iterator[None]:
    victims.scene.close_client_port(node)
    yield
    victims.scene.heal()


Failure = Callable[[Victims, Node], ContextManager[None]]
FAILURES: dict[str, tuple[str, Failure, tuple[Need, ...]]] = {
    "long-command": ("Blocks a %s with a long command", long_command, ()),
    "closed-port": ("Drops all packets from the client port of a %s", _closed_port, (Need.FIREWALL,)),
    "slow-syncs": ("Makes each sync of a %s take a second",
                   lambda victims, node: disks.slow_syncs(victims.scene, node, 1), (Need.DISK,)),
    "hung-syncs": ("Lets the syncs of a %s hang",
                   lambda victims, node: disks.slow_syncs(victims.scene, node, HOUR), (Need.DISK,)),
    "no-space": ("Fills the disk of a %s", lambda victims, node: disks.no_space(victims.scene, node), (Need.DISK,)),
}


def _variant(name: str, role: str) -> Fault:
    about, failure, needs = FAILURES[name]

    def act(scene: Scene) -> str:
        victims = Victims(scene, scene.primary(), partial=True)
        node, must_resume = victims.pick(role == "primary"), victims.must_resume()
        with failure(victims, node):
            victims.hold(must_resume)
        return "%s at %s, %s" % (name.replace("-", " "), node, scene.well())
    return Fault("%s-%s" % (name, role), "partial", about % role + ".", act, (*PARTIAL, *needs))


GENERATED = [_variant(name, role) for name in FAILURES for role in ("primary", "replica")]


@fault(*PARTIAL, Need.DISK)
def slow_syncs_and_kill_primary(scene: Scene) -> str:
    """Kills a primary while each sync of every other node takes a second."""
    victims = Victims(scene, scene.primary())
    with contextlib.ExitStack() as stack:
        for node in scene.fleet.others(victims.primary):
            stack.enter_context(disks.slow_syncs(scene, node, 1))
        scene.kill(victims.primary)
        # An election needs several syncs in a row, so the deadline does not apply.
        heir = scene.takeover(victims.primary, time.monotonic())
    scene.start(victims.primary)
    return "%s killed while all disks were slow, %s, %s" % (victims.primary, heir, scene.well())


@fault(*PARTIAL)
def no_free_connections(scene: Scene) -> str:
    """Disconnects the replicas of a primary that has reached maxclients. They must return."""
    victims = Victims(scene, scene.primary())
    limit = victims.primary.setting("maxclients")

    with victims.primary.client() as client:
        def connected() -> bool:
            return int(resp.fields(client.call("INFO", "replication"))["connected_slaves"]) == len(victims.replicas)

        scene.note("%s reaches maxclients, and disconnects its replicas" % victims.primary)
        client.call("CONFIG", "SET", "maxclients", 1)
        client.call("CLIENT", "KILL", "TYPE", "replica")
        began = time.monotonic()
        await_true(connected, victims.deadline, "maxclients locks out the replicas of %s" % victims.primary)
        victims.require_writes(began)
        client.call("CONFIG", "SET", "maxclients", limit)
    return "the replicas of %s returned in spite of maxclients, %s" % (victims.primary, scene.well())
