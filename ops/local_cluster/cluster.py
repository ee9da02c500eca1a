"""The local cluster of ops/up: a folder a node under .cluster/, processes that outlive the script, slots spread evenly."""

import contextlib
import dataclasses
import fcntl
import json
import os
import pathlib
import secrets
import shutil
import subprocess
import time

import ports
import process
import resp
import terminal
from toolchain import bazel

FOLDER = pathlib.Path(os.environ.get("SKEIN_CLUSTER_DIR", bazel.ROOT / ".cluster"))
SLOTS = 16384
SECRET_FILE = "cluster-secret"  # in FOLDER
BUS_OFFSET = 10000
DEFAULT_COMMIT = "in-sync"
QUORUM_TIMEOUT_MS = 400  # the default, which a changed cluster-node-timeout would replace
SENTINEL_NAME = "mymaster"  # the default of sentinel-primary-name
START_TIMEOUT = 60  # seconds until a node answers, be it that it is loading
FORM_TIMEOUT = 60  # seconds until every node says cluster_state:ok


class Problem(Exception):
    """What a person must know and can act on."""


@dataclasses.dataclass(frozen=True)
class Plan:
    """What was asked of ops/up; kept in .cluster/cluster.json."""

    nodes: int  # primaries, when it is formed
    port: int
    binary: str
    replicas: int = 0  # of each primary
    write_commit: str = DEFAULT_COMMIT
    unsharded: bool = False
    formed: bool = True  # False until the first ops/up has joined the nodes and assigned the slots.

    @property
    def quorum(self) -> bool:
        return self.write_commit in (DEFAULT_COMMIT, "quorum", "quorum-memory")

    @property
    def primaries(self):
        return [self.port + index for index in range(self.nodes)]

    @property
    def total(self):
        return self.nodes * (1 + self.replicas)

    @property
    def ports(self):
        return [self.port + index for index in range(self.total)]

    def http_port(self, port):
        """Where the node at this port serves its console: the next ports above those of the bus, if there are any."""
        above = port + BUS_OFFSET + self.total
        return above if above <= 65535 else None

    def sentinel_port(self, port: int) -> int | None:
        """Where the node at this port answers as a Sentinel: the next ports above those of the clients."""
        return port + self.total if self.unsharded else None

    def proxy_port(self, port: int) -> int | None:
        """Where the node at this port serves clients without cluster support: likewise."""
        return None if self.unsharded else port + self.total

    def first_primary_of(self, port):
        """The primary that the replica at this port gets when the cluster is formed."""
        return self.port + (port - self.port) % self.nodes

    def same(self, other):
        return dataclasses.replace(self, binary=other.binary, formed=other.formed) == other

    def words(self):
        text = "%d nodes from port %d" % (self.total, self.port)
        if self.replicas:
            text += ", %d of them replicas" % (self.nodes * self.replicas)
        if self.unsharded:
            text += ", with --unsharded"
        return text if self.write_commit == DEFAULT_COMMIT else text + ", with --write-commit " + self.write_commit

    def command(self) -> str:
        """The command that starts this cluster."""
        return "ops/up --nodes %d --replicas %d --port %d%s%s" % (
            self.nodes, self.replicas, self.port, " --unsharded" if self.unsharded else "",
            "" if self.write_commit == DEFAULT_COMMIT else " --write-commit " + self.write_commit)

    def save(self):
        aside = FOLDER / "cluster.json.new"
        aside.write_text(json.dumps(dataclasses.asdict(self), indent=2) + "\n", encoding="utf-8")
        aside.replace(FOLDER / "cluster.json")

    @staticmethod
    def load():
        """The plan of the cluster that is there, or None."""
        try:
            return Plan(**json.loads((FOLDER / "cluster.json").read_text(encoding="utf-8")))
        except FileNotFoundError:
            return None
        except (ValueError, TypeError) as error:
            raise Problem("%s/cluster.json is damaged (%s); delete the folder to start again" % (FOLDER, error)) from error


def node_folder(port):
    return FOLDER / ("node-%d" % port)


def pid_file(port):
    return str(node_folder(port) / "node.pid")


def running(plan):
    """Ports of the nodes whose processes run."""
    return [port for port in plan.ports if process.read_pid_file(pid_file(port))]


def status_command(plan: Plan) -> list[str]:
    """`skein-admin status` for the plan's nodes."""
    return [str(bazel.ROOT / "ops" / "lib" / "skein-admin"), "status", "--no-discovery",
            *("127.0.0.1:%d" % port for port in plan.ports)]


@contextlib.contextmanager
def locked():
    """Keeps a second ops/up or ops/down away while one is at work."""
    FOLDER.mkdir(parents=True, exist_ok=True)
    with open(FOLDER / "lock", "w", encoding="ascii") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise Problem("another ops/up or ops/down is running in %s" % FOLDER) from None
        yield


def check_ports(plan, already=()):
    """Names the first port that is taken."""
    for port in plan.ports:
        if port in already:
            continue
        for wanted, what in ((port, "clients"), (port + BUS_OFFSET, "the cluster bus"), (plan.http_port(port), "HTTP"),
                             (plan.sentinel_port(port), "Sentinel")):
            if wanted and not ports.is_free(wanted):
                raise Problem("port %d (%s of node %d) is taken by %s; choose another first port with --port"
                              % (wanted, what, port, ports.holder(wanted) or "another process"))


def wipe(plan):
    """Deletes the folders of a cluster that does not run."""
    for port in plan.ports:
        shutil.rmtree(node_folder(port), ignore_errors=True)
    (FOLDER / SECRET_FILE).unlink(missing_ok=True)
    (FOLDER / "cluster.json").unlink(missing_ok=True)


def make_secret() -> None:
    """Only while no node runs: nodes that were started without a secret would refuse one that has it."""
    if (FOLDER / SECRET_FILE).exists():
        return
    with open(FOLDER / SECRET_FILE, "w", encoding="ascii", opener=lambda path, flags: os.open(path, flags, 0o600)) as file:
        file.write(secrets.token_hex(32) + "\n")


def _proxy_directives(plan: Plan, port: int) -> list[str]:
    """A node runs without its proxy-port if another process has that port."""
    wanted = plan.proxy_port(port)
    if not wanted or not (FOLDER / SECRET_FILE).exists():
        return []
    if not ports.is_free(wanted):
        terminal.say("  port %d is in use, so the node on port %d starts without a proxy-port" % (wanted, port))
        return []
    return ["proxy-port %d" % wanted]


def first_proxy_port(plan: Plan) -> int | None:
    for port in plan.ports:
        if "\nproxy-port " in (node_folder(port) / "skein.conf").read_text(encoding="utf-8"):
            return plan.proxy_port(port)
    return None


def _configuration(plan, port):
    http_port = plan.http_port(port)
    return "\n".join([
        "# Written by ops/up.",
        "bind 127.0.0.1",
        "port %d" % port,
        "cluster-enabled yes",
        *(["cluster-sharding no", "sentinel-port %d" % plan.sentinel_port(port)] if plan.unsharded else []),
        "cluster-config-file nodes.conf",
        "cluster-node-timeout 5000",
        *(["cluster-quorum-timeout %d" % QUORUM_TIMEOUT_MS] if plan.quorum else []),
        *(["cluster-secret-file ../" + SECRET_FILE, "cluster-shared-state yes"] if (FOLDER / SECRET_FILE).exists() else []),
        *_proxy_directives(plan, port),
        *(["appendonly no", 'save ""', "cluster-replace-lost-shards yes"] if plan.write_commit == "quorum-memory" else
          ["appendonly yes", "appendfsync everysec"]),
        *(["write-commit " + plan.write_commit] if plan.write_commit != DEFAULT_COMMIT else []),
        *(["http-port %d" % http_port] if http_port else []),
        "",
    ])


def start_node(plan, port):
    """Starts one node's process and waits until it answers."""
    folder = node_folder(port)
    folder.mkdir(parents=True, exist_ok=True)
    if not (plan.formed and (folder / "skein.conf").exists()):  # It may hold the result of CONFIG REWRITE.
        (folder / "skein.conf").write_text(_configuration(plan, port), encoding="utf-8")
    with open(folder / "node.log", "ab") as log:
        child = subprocess.Popen([plan.binary, "skein.conf"], cwd=folder, stdin=subprocess.DEVNULL, stdout=log,
                                 stderr=subprocess.STDOUT, start_new_session=True)
    process.write_pid_file(pid_file(port), child.pid)

    def answers():
        if child.poll() is not None:
            return "exited"
        try:
            with resp.Client(port, timeout=5) as client:
                client.call("PING")
                return "answers"
        except resp.Error as error:
            return {"LOADING": "loads", "NOAUTH": "answers"}.get(error.code)
        except OSError:
            return None

    outcome = process.wait_until(answers, START_TIMEOUT)
    while outcome == "loads":  # for as long as its data takes
        time.sleep(0.05)
        outcome = process.wait_until(answers, START_TIMEOUT)
    if outcome == "exited":
        raise Problem("node %d exited with code %d at startup; the end of %s says:\n%s"
                      % (port, child.returncode, folder / "node.log", log_tail(port)))
    if outcome is None:
        raise Problem("node %d does not answer after %d s; see %s" % (port, START_TIMEOUT, folder / "node.log"))


def log_tail(port, lines=8):
    try:
        text = (node_folder(port) / "node.log").read_text(encoding="utf-8", errors="replace")
    except OSError:
        return "  (no log)"
    return "\n".join("  " + line for line in text.splitlines()[-lines:])


def needs_password(plan: Plan) -> bool:
    """Whether a user has protected the cluster, so that this script cannot look into it."""
    def refuses(port: int) -> bool:
        try:
            with resp.Client(port, timeout=5) as client:
                client.call("PING")
        except resp.Error as error:
            return error.code == "NOAUTH"
        except OSError:
            pass
        return False

    return any(map(refuses, plan.ports))


def spread(nodes):
    """Slot ranges (first, last), as even as can be."""
    bounds = [SLOTS * index // nodes for index in range(nodes + 1)]
    return [(bounds[index], bounds[index + 1] - 1) for index in range(nodes)]


def form(plan):
    """Gives each node its slots and lets the nodes meet; they find each other over the bus."""
    for index, (port, (first, last)) in enumerate(zip(plan.primaries, spread(plan.nodes))):
        with resp.Client(port) as client:
            state = resp.fields(client.call("CLUSTER", "INFO"))
            if state["cluster_slots_assigned"] == "0":
                client.call("CLUSTER", "ADDSLOTSRANGE", first, last)
                client.call("CLUSTER", "SET-CONFIG-EPOCH", index + 1)
    with resp.Client(plan.port) as client:
        for port in plan.ports[1:]:
            client.call("CLUSTER", "MEET", "127.0.0.1", port)
    await_ok(plan)
    if plan.replicas:
        _attach_replicas(plan)


def _attach_replicas(plan):
    """Each node behind the primaries follows one of them; waits until all have what their primaries have."""
    ids = {}
    for port in plan.primaries:
        with resp.Client(port) as client:
            ids[port] = client.call("CLUSTER", "MYID")
    for port in plan.ports[plan.nodes:]:
        with resp.Client(port) as client:
            client.call("CLUSTER", "REPLICATE", ids[plan.first_primary_of(port)])
    await_replicas(plan)


def replication(port):
    """The fields of INFO replication, or None if the node does not answer."""
    try:
        with resp.Client(port, timeout=5) as client:
            return resp.fields(client.call("INFO", "replication"))
    except (OSError, resp.Error):
        return None


def primary_port(plan: Plan) -> int:
    """The port of the first node that is a primary now."""
    return next((port for port in plan.ports if (replication(port) or {}).get("role") == "master"), plan.port)


def await_replicas(plan):
    """Waits until as many replicas as there should be have what their primaries have, whichever nodes they are."""
    def following():
        states = [replication(port) for port in plan.ports]
        return sum(1 for state in states if state and state["role"] == "slave" and
                   state["master_link_status"] == "up") == plan.nodes * plan.replicas

    if not process.wait_until(following, FORM_TIMEOUT, 0.05):
        raise Problem("not every replica has caught up after %d s; `redis-cli -p PORT info replication` "
                      "shows its progress" % FORM_TIMEOUT)


def await_shared_state(plan: Plan) -> None:
    def settled(port: int) -> bool:
        with contextlib.suppress(OSError, resp.Error), resp.Client(port, timeout=5) as client:
            return resp.fields(client.call("CLUSTER", "SHARED-STATE", "STATUS"))["state"] in ("active", "blocked", "off")
        return False

    if (FOLDER / SECRET_FILE).exists() and not process.wait_until(lambda: all(map(settled, plan.ports)), FORM_TIMEOUT, 0.05):
        raise Problem("the nodes do not share their users after %d s; `redis-cli -p %d cluster doctor` says why"
                      % (FORM_TIMEOUT, plan.port))


def await_quorum(plan):
    """In either quorum mode, waits until it is in force and every node is an in-sync copy."""
    def in_force(port):
        with contextlib.suppress(OSError, resp.Error), resp.Client(port, timeout=5) as client:
            state = resp.fields(client.call("CLUSTER", "INFO"))
            return (state["cluster_quorum_state"] == "on"
                    and client.call("CLUSTER", "MYID").decode() in state["cluster_quorum_in_sync_nodes"].split(","))
        return False

    for port in plan.ports if plan.quorum else ():
        if not process.wait_until(lambda port=port: in_force(port), FORM_TIMEOUT, 0.05):
            raise Problem("write-commit %s is not in force on node %d after %d s; `redis-cli -p %d cluster doctor` "
                          "says why" % (plan.write_commit, port, FORM_TIMEOUT, port))


def is_ok(plan, port):
    try:
        with resp.Client(port, timeout=5) as client:
            state = resp.fields(client.call("CLUSTER", "INFO"))
    except (OSError, resp.Error):
        return False
    return (state["cluster_state"] == "ok" and state["cluster_slots_assigned"] == str(SLOTS)
            and int(state["cluster_known_nodes"]) >= plan.total)


def await_ok(plan):
    """Waits until every node knows every other and says that the cluster is well."""
    for port in plan.ports:
        if not process.wait_until(lambda port=port: is_ok(plan, port), FORM_TIMEOUT, 0.05):
            raise Problem("node %d does not see a whole cluster after %d s; `redis-cli -p %d cluster info` says what "
                          "it sees, %s what happened" % (port, FORM_TIMEOUT, port, node_folder(port) / "node.log"))
