"""A node reaches its limit of threads, memory or file descriptors. Requests may fail, but the node must live."""

import contextlib
import pathlib
import re
import resource
from typing import Iterator

import resp
from ballast import tags_of
from errors import NO_ANSWER, Unexpected
from faults.processes import stop_cleanly
from production.cluster import ADMIN, APP, CLIENT_PORTS, Machine, machine
from production.plugins import LASTING, step
from production.stage import Stage
from targets import net

MIB = 1 << 20
_SPARE_MEMORY = 80 * MIB
# The node cannot receive the first value. It can receive the second, but not store and log it.
_LARGE_VALUES = (96 * MIB, 30 * MIB)
_DESCRIPTORS = 256


@contextlib.contextmanager
def _limited(stage: Stage, node: Machine, name: str, kind: int, value: int) -> Iterator[None]:
    """`name` and `kind` are what prlimit and the module resource call the limit."""
    inherited = resource.getrlimit(kind)[0]
    stage.note("limit %s of %s to %d" % (name, node, value))
    node.set_limit(name, value)
    try:
        yield
    finally:
        if node.pid:
            node.set_limit(name, "unlimited" if inherited == resource.RLIM_INFINITY else inherited)
    if node.crash():
        raise Unexpected(node.crash())


@step(LASTING)
def thread_limit(stage: Stage) -> str:
    """Lets a node start no more threads, while its replication reconnects and it is asked for snapshots."""
    primary = stage.primary()
    node = machine(primary if stage.random.random() < 0.7 else stage.roles[primary][0])
    with _limited(stage, node, "nproc", resource.RLIMIT_NPROC, 1):
        primary.call("CLIENT", "KILL", "TYPE", "replica")
        node.accepts(stage.random.choice(("BGSAVE", "BGREWRITEAOF")))
        stage.last(1.5)
    return "%s could start no threads" % node


@step(LASTING)
def memory_limit(stage: Stage) -> str:
    """Limits the address space of a primary, and sends it values that do not fit, directly and by proxy-port."""
    owner = machine(stage.primary())
    key, entry = "%s{%s}large" % (stage.load.prefix, tags_of(owner)[0]), stage.random.choice(stage.fleet.others(owner))
    mapped = int(re.findall(r"VmSize:\s+(\d+)", pathlib.Path("/proc/%d/status" % owner.pid).read_text())[0]) << 10
    with _limited(stage, owner, "as", resource.RLIMIT_AS, mapped + _SPARE_MEMORY):
        ports = ((machine(entry), net.PROXY_PORT), (owner, net.PORT))
        for (node, port), size in zip(ports, stage.random.sample(_LARGE_VALUES, 2)):
            try:
                with node.connect(port, 20, (ADMIN, stage.cluster.passwords[ADMIN])) as client:
                    client.call("CLIENT", "NO-EVICT", "ON")  # Otherwise eviction would hide a failed allocation.
                    reply = client.pipeline([("SET", key, bytes(size)), ("DEL", key)])[0]
            except NO_ANSWER as error:
                reply = error
            stage.note("SET of %d MiB through %s: %s" % (size // MIB, node, reply))
    return "%s had %d MiB to spare" % (owner, _SPARE_MEMORY // MIB)


def _crowd(stage: Stage, node: Machine, stack: contextlib.ExitStack) -> int:
    """Connects until the node refuses, and returns the number of connections."""
    login = (APP, stage.cluster.passwords[APP])
    for count in range(_DESCRIPTORS):
        try:
            stack.enter_context(node.connect(CLIENT_PORTS[count % 2], 2 * stage.fleet.timeout, login))
        except TimeoutError:
            stage.report("client hangs", "%s neither serves nor refuses client number %d" % (node, count + 1))
            return count
        except (ConnectionError, resp.Error):
            return count
    raise Unexpected("%s accepts more clients than it has descriptors" % node)


@step(LASTING)
def descriptor_limit(stage: Stage) -> str:
    """Restarts a node with few file descriptors, and connects until it refuses; it must still save its files."""
    node = stage.member()
    stop_cleanly(stage, node)
    usual, node.wrapper = node.wrapper, ["prlimit", "--nofile=%d" % _DESCRIPTORS, *node.wrapper]
    stage.start(node)
    node.wrapper = usual
    stage.well()
    with node.client() as operator, contextlib.ExitStack() as stack:
        count = _crowd(stage, node, stack)
        for command in (("CLUSTER", "SAVECONFIG"), ("SAVE",)):
            reply, = operator.pipeline([command])
            if isinstance(reply, resp.Error):
                stage.report("files not saved", "%s of %s, which is full: %s" % (" ".join(command), node, reply))
        stage.last(0.5)
    stop_cleanly(stage, node)  # Later steps need more connections.
    stage.start(node)
    return "%s took %d more clients with %d descriptors" % (node, count, _DESCRIPTORS)
