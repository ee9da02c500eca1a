"""Addresses, certificates and threads of the cluster bus change, and strangers connect to it."""

import concurrent.futures
import contextlib
import itertools
import socket
import threading
from typing import Callable, Iterator

from errors import Unexpected, await_true
from faults.fault import fault
from faults.processes import kill_a_few, stop_cleanly
from fleet import Fleet
from judge.promise import Gone
from needs import Need
from node import Node
from scene import Scene
from targets.local import write_hosts
from targets.local_node import local
from targets.net import BUS_PORT


def _start_elsewhere(scene: Scene, *nodes: Node) -> None:
    for node in nodes:
        local(node).setup.net.place(node)
    write_hosts(scene.fleet.nodes)
    scene.start(*nodes)


@fault(Need.LOCAL)
def restart_one_by_one(scene: Scene) -> str:
    """Restarts each node in turn at another address."""
    worst = 0.0
    for node in scene.fleet.nodes:
        stop_cleanly(scene, node)
        _start_elsewhere(scene, node)
        worst = max(worst, scene.fleet.await_well())
    return "%d restarts at another address, healthy at most %.1f s after each" % (len(scene.fleet.nodes), worst)


@fault(Need.SEEDS, Need.RESTART_ALL, gone=Gone.UNSYNCED)
def restart_all_at_once(scene: Scene) -> str:
    """Kills all nodes, and starts them at other addresses: they must find each other through cluster-seeds."""
    scene.kill(*scene.fleet.nodes)
    _start_elsewhere(scene, *scene.fleet.nodes)
    return "all %d at another address, %s" % (len(scene.fleet.nodes), scene.well())


@contextlib.contextmanager
def _meanwhile(fleet: Fleet, change: Callable[[Node], int]) -> Iterator[concurrent.futures.Future[int]]:
    """Changes each node in turn, again and again, during the block. Afterwards the future has the number of changes."""
    stop = threading.Event()

    def run() -> int:
        changes = 0
        for node in itertools.takewhile(lambda _: not stop.wait(0.01), itertools.cycle(fleet.nodes)):
            with contextlib.suppress(OSError):  # it is down at this moment
                changes += change(node)
        return changes
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        try:
            yield thread.submit(run)
        finally:
            stop.set()


def _resize(node: Node) -> int:
    sizes = (2, 0, 4, 1, 0)
    for threads in sizes:
        node.call("CONFIG", "SET", "bus-io-threads", threads)
    return len(sizes)


@fault(Need.SKEIN, Need.MAJORITY, gone=Gone.UNREPLICATED)
def resize_workers(scene: Scene) -> str:
    """Changes bus-io-threads on every node while nodes die and return."""
    with _meanwhile(scene.fleet, _resize) as resizes:
        killed = kill_a_few.act(scene)
    for node in scene.fleet.nodes:
        node.call("CONFIG", "SET", "bus-io-threads", 0)
    return "%d resizes meanwhile; %s" % (resizes.result(), killed)


def _handshakes(fleet: Fleet) -> int:
    states = [node.cluster_info() for node in fleet.nodes]
    return sum(int(state["cluster_bus_accepts_" + way]) for state in states for way in ("inline", "offloaded"))


@fault(Need.TLS, Need.MAJORITY, gone=Gone.UNREPLICATED)
def tls_churn(scene: Scene) -> str:
    """Renews certificates during resize-workers; then every link must reconnect with the newest one."""
    fleet = scene.fleet
    fleet.links_churn = True
    with _meanwhile(fleet, lambda node: local(node).renew_certificate()) as renewals:
        killed = [resize_workers.act(scene) for _ in range(2)]
    fleet.links_churn = False
    links = len(fleet.nodes) * (len(fleet.nodes) - 1)
    goal = _handshakes(fleet) + links
    for node in fleet.nodes:
        local(node).renew_certificate()
    await_true(lambda: _handshakes(fleet) >= goal, 2 * fleet.timeout + 60,
               "not every link reconnected after the last renewal")
    well = scene.well()
    return "%d certificates renewed and %s; all %d links renewed once more, %s" % (
        renewals.result(), "; ".join(killed), links, well)


@fault(Need.TLS, Need.RESTART_ALL, gone=Gone.UNSYNCED)
def tls_restart(scene: Scene) -> str:
    """Kills all nodes and starts them at once; they may abandon at most a tenth of their TLS handshakes."""
    nodes = scene.fleet.nodes
    scene.kill(*nodes)
    scene.start(*nodes)
    well = scene.well()
    counts = [node.cluster_info().get("cluster_bus_handshakes_abandoned") for node in nodes]
    if None in counts:
        return "all %d restarted, %s; this release does not count abandoned handshakes" % (len(nodes), well)
    links, abandoned = len(nodes) * (len(nodes) - 1), sum(int(count or 0) for count in counts)
    # In a small cluster, one node that starts slowly can exceed a tenth: both ends count each link to it.
    if abandoned > max(links // 10, 2 * len(nodes)):
        raise Unexpected("%d TLS handshakes were abandoned for %d links" % (abandoned, links))
    return "%d links with %d abandoned handshakes, %s" % (links, abandoned, well)


@fault(Need.SKEIN)
def hostile_connections(scene: Scene) -> str:
    """Opens bus connections that send nothing, garbage or partial messages; the cluster must stay healthy."""
    made = 0
    with contextlib.ExitStack() as stack:
        for node, number in itertools.product(scene.fleet.nodes, range(30)):
            with contextlib.suppress(OSError):  # refused: over a limit
                stranger = stack.enter_context(socket.create_connection((node.address[0], BUS_PORT), 2))
                stranger.send((b"", scene.random.randbytes(300), b"SKNB\x01\x01\x00\x00")[number % 3])
                made += 1
        if why := scene.fleet.why_not_well():
            raise Unexpected("with invalid bus connections: " + why)
    return "%d connections; the cluster stayed healthy" % made
