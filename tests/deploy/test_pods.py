"""What the chart renders, run as Kubernetes would run it, with clients that write all the while."""

import concurrent.futures
import contextlib
import json
import pathlib
import re
from typing import Any, Callable, Iterator

import pytest

import certificates
import forming
import process
from test_chart import MONITORING, metric_names

HERE = pathlib.Path(__file__).resolve().parent
PASSWORD = "a \"word\" \\ of ours"
SERVICES = "shop.svc.cluster.local"


class Cluster:
    """A release in the machine. Pauses are printed: they are what a person wants to know of an upgrade."""

    def __init__(self, machine: Any, render: Callable[..., Any], folder: pathlib.Path, early: list[str]) -> None:
        self.machine, self.render, self.folder = machine, render, folder
        self.password = PASSWORD
        self.options: list[str] = []  # of redis-cli
        self.early = self.values = early

    def objects(self, *values: str) -> list[Any]:
        return list(self.render("auth.password=" + self.password.replace("\\", "\\\\"),
                                "auth.clusterSecret=0123456789abcdef0123456789abcdef", *self.values, *values))

    def apply(self, *values: str) -> None:
        """As an upgrade that cannot look at what is installed: the hook runs every time."""
        objects = self.objects(*values)
        code, said = self.hook(objects, 300)
        assert code == 0, said[-4000:] + self.cli("CLUSTER", "NODES")
        self.machine.apply(objects)

    def hook(self, objects: list[Any], timeout: float) -> tuple[int, str]:
        """Exit code and log of the Job, if there is one."""
        for job in (one for one in objects if one["kind"] == "Job"):
            pod = job["spec"]["template"]
            pod["metadata"]["name"] = job["metadata"]["name"]
            return self.machine.run_pod(pod, timeout)
        return 0, ""

    def install(self, *values: str, primaries: int = 3) -> None:
        self.values = [*self.early, "primaries=%d" % primaries, *values]
        self.apply()
        if "formCluster=false" in values:
            forming.form([pod["address"] for pod in self.machine.pods().values()], 3, self.ask)
        self.settle()
        self.await_replicas(1, primaries)

    def await_replicas(self, each: int = 1, primaries: int = 3) -> None:
        """A pod is ready before it knows whose replica it is to be."""
        assert process.wait_until(lambda: sorted(map(len, self.groups())) == primaries * [1 + each], 60, 0.2), (
            self.machine.said() + self.cli("CLUSTER", "NODES"))

    def groups(self) -> list[set[str]]:
        """The pods of each primary and its replicas, of those that are there."""
        found: dict[str, set[str]] = {}
        for words in map(str.split, self.cli("CLUSTER", "NODES").splitlines()):
            if len(words) < 8 or "fail" in words[2] or words[7] != "connected":
                continue
            pod = words[1].split(",")[1].split(".")[0]
            found.setdefault(words[0] if words[3] == "-" else words[3], set()).add(pod)
        return list(found.values())

    def settle(self, timeout: float = 60) -> None:
        assert self.machine.await_settled(timeout), self.machine.said() + "\n" + "\n".join(
            self.machine.log(pod)[-2000:] for pod, state in self.machine.pods().items() if not state["ready"])

    def ask(self, host: str, *words: str) -> str:
        """One node; what it says, also if it is an error."""
        return str(self.machine.run(["redis-cli", *self.options, "-h", host, *words], 30,
                                    {"REDISCLI_AUTH": self.password})[1].strip())

    def cli(self, *words: str) -> str:
        """A client that begins at the Service and follows redirections."""
        return self.ask("kv-skein", "-c", *words)

    def primary(self) -> str:
        """The pod of one of them."""
        return next(pod for pod in self.machine.pods()
                    if self.ask(pod + ".kv-skein-nodes", "ROLE").startswith("master"))

    @contextlib.contextmanager
    def load(self, what: str, may_lose: bool = False) -> Iterator[dict[str, Any]]:
        """Clients write while the body runs. What they saw is in the dictionary afterwards."""
        found: dict[str, Any] = {}
        writing, stop = self.folder / "writing", self.folder / "stop"
        for file in (writing, stop):
            file.unlink(missing_ok=True)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            running = pool.submit(self.machine.run, ["/usr/bin/python3", str(HERE / "kube" / "load.py"), "kv-skein",
                                                     self.password, str(self.folder)], 600)
            try:
                assert process.wait_until(lambda: writing.exists() or running.done(), 30), self.machine.said()
                yield found
            finally:
                stop.touch()
                code, said = running.result()
        assert code == 0, said
        found.update(json.loads(said.splitlines()[-1]))
        pauses = ", ".join("%.2f s" % pause[0] for pause in found["pauses"][:4]) or "none"
        print("\n%s: no write to some slots for %.2f s; python3-redis paused for %s in %d writes; errors %s"
              % (what, found["outage"], pauses, found["writes"], found["errors"]))
        assert not found["stuck"] and (may_lose or not found["lost"]), found


@pytest.fixture
def cluster(machine: Any, render: Callable[..., Any], tmp_path: pathlib.Path, early: list[str]) -> Cluster:
    return Cluster(machine, render, tmp_path, early)


def test_install(cluster: Cluster) -> None:
    cluster.install()
    # Nodes call themselves by the names of their pods.
    names = re.findall(r",(kv-skein-\d\.kv-skein-nodes\.%s) " % re.escape(SERVICES), cluster.cli("CLUSTER", "NODES"))
    assert sorted(names) == ["kv-skein-%d.kv-skein-nodes.%s" % (number, SERVICES) for number in range(6)]
    # `helm test`
    (test,) = [one for one in cluster.objects() if one["kind"] == "Pod"]
    code, said = cluster.machine.run_pod(test, 60)
    assert code == 0 and "cluster_state:ok" in said and "cluster_size:3" in said, said
    # The dashboard and the alerts ask for nothing that nodes do not tell.
    assert "ERR" in cluster.ask("kv-skein-0.kv-skein-nodes", "NOSUCHCOMMAND")
    read = "import sys, urllib.request; print(urllib.request.urlopen(sys.argv[1]).read().decode())"
    told = "".join(cluster.machine.run(["/usr/bin/python3", "-c", read, "http://%s:9121/metrics" % pod["address"]])[1]
                   for pod in cluster.machine.pods().values())
    assert metric_names(cluster.render(*MONITORING)) - set(re.findall(r"^\w+", told, re.MULTILINE)) == set()


def test_a_killed_process(cluster: Cluster) -> None:
    cluster.install()
    pod = cluster.primary()
    with cluster.load("SIGKILL to a primary's process"):
        cluster.machine.kill(pod)
        assert cluster.machine.await_pod(pod, restarts=1, timeout=60), cluster.machine.said()
        cluster.settle()


def test_all_pods_back_at_once_with_new_addresses(cluster: Cluster) -> None:
    cluster.install()
    before = {pod["address"] for pod in cluster.machine.pods().values()}
    with cluster.load("all pods lost at once, and back elsewhere"):
        cluster.machine.remove(list(cluster.machine.pods()), 0)
        assert cluster.machine.await_addresses_other_than(before, 60), cluster.machine.said()
        cluster.settle()


def test_a_pod_lost_with_its_disk(cluster: Cluster) -> None:
    cluster.install("persistence.enabled=false")
    pod = cluster.primary()
    # Where a reply waits for no replica, a write may be lost that had not reached it.
    with cluster.load("a primary lost with its disk", may_lose="writeCommit=memory" in cluster.early):
        cluster.machine.remove([pod], 0)
        cluster.await_replicas()


def test_a_full_volume(cluster: Cluster) -> None:
    cluster.install("persistence.size=48Mi")
    before = cluster.machine.pods()

    def write(key: str) -> str:
        """4 MB of zeros, which are as long in the log."""
        command = "head -c 4000000 /dev/zero | redis-cli -c -h kv-skein -x SET '%s'" % key
        return str(cluster.machine.run(["bash", "-c", command], 30, {"REDISCLI_AUTH": cluster.password})[1].strip())

    assert write("{before}") == "OK"  # on the same primary
    written = 0
    while (said := write("{full}%d" % written)) == "OK":
        written += 1
        assert written < 20, "it takes more than there is room for"
    assert "MISCONF" in said and written > 4, said
    # What was written before is read, the other primaries take writes, and nothing is restarted for it.
    assert cluster.cli("STRLEN", "{before}") == "4000000"
    assert write("{calm}") == "OK"
    assert {name: pod["restarts"] for name, pod in cluster.machine.pods().items()} == dict.fromkeys(before, 0)
    for pod in before:
        cluster.machine.enlarge(pod, "200Mi")
    assert process.wait_until(lambda: write("{full}more") == "OK", 60), write("{full}more")
    assert [cluster.cli("STRLEN", "{full}%d" % number) for number in range(written)] == written * ["4000000"]


def test_a_rolling_upgrade_of_the_configuration(cluster: Cluster) -> None:
    cluster.install()
    with cluster.load("rolling upgrade of the configuration"):
        cluster.apply("config.maxclients=5000")
        cluster.settle(180)
    owned = re.findall(r"connected (.+)", cluster.cli("CLUSTER", "NODES"))
    assert sorted(owned) == ["0-5460", "10922-16383", "5461-10921"], "a restart has moved slots"
    for pod in cluster.machine.pods():
        assert cluster.ask(pod + ".kv-skein-nodes", "CONFIG", "GET", "maxclients").split() == ["maxclients", "5000"]


def test_write_commit_quorum(cluster: Cluster) -> None:
    def await_in_sync() -> None:
        def in_sync() -> bool:
            return all({"cluster_quorum_state:on", "cluster_quorum_in_sync:2"}
                       <= set(cluster.ask(pod + ".kv-skein-nodes", "CLUSTER", "INFO").split())
                       for pod in cluster.machine.pods())
        assert process.wait_until(in_sync, 60, 0.2), cluster.cli("CLUSTER", "DOCTOR")

    cluster.install("writeCommit=quorum")
    await_in_sync()
    with cluster.load("quorum: a primary's pod lost"):
        cluster.machine.remove([cluster.primary()], 0)
        cluster.await_replicas()
        cluster.settle()
        await_in_sync()
    with cluster.load("quorum: rolling upgrade"):
        cluster.apply("config.maxclients=5000")
        cluster.settle(180)
        await_in_sync()


def test_more_replicas(cluster: Cluster) -> None:
    cluster.install("preStopSeconds=1")
    with cluster.load("a second replica for each primary"):
        cluster.apply("replicasPerPrimary=2")
        cluster.settle(120)
        cluster.await_replicas(2)


def test_zones_are_upgraded_one_after_the_other(cluster: Cluster) -> None:
    cluster.install("zones={a,b,c}", "preStopSeconds=1")
    for group in cluster.groups():
        assert len({pod.split("-")[2] for pod in group}) == 2, "a primary and its replica share a zone: %s" % group
    before = {name: pod["address"] for name, pod in cluster.machine.pods().items()}

    def restarted() -> set[str]:
        return {name for name, pod in cluster.machine.pods().items() if pod["address"] != before[name]}

    with cluster.load("rolling upgrade, zone by zone"):
        cluster.apply("config.maxclients=5000")
        cluster.settle()
        assert restarted() == set()
        done: set[str] = set()
        for zone in "abc":
            cluster.apply("config.maxclients=5000", "updateZone=" + zone)
            cluster.settle(120)
            done |= {"kv-skein-%s-%d" % (zone, number) for number in range(2)}
            assert restarted() == done


def test_renewed_secrets_are_taken_in_without_a_restart(cluster: Cluster) -> None:
    folder = cluster.folder
    certificates.authority(folder)
    names = ["*.kv-skein-nodes." + SERVICES, "kv-skein"]
    cluster.machine.apply([certificates.secret(folder, "kv-tls", 1, names)])
    cluster.options = ["--tls", "--cacert", str(folder / "ca.crt")]
    cluster.install("tls.enabled=true", "tls.secretName=kv-tls", "reload.seconds=1")
    before = cluster.machine.pods()
    assert cluster.cli("SET", "key", "value") == "OK"

    def serials() -> set[str]:
        found = set()
        for pod in cluster.machine.pods().values():
            said = cluster.machine.run(["bash", "-c", "openssl s_client -connect %s:6379 </dev/null 2>/dev/null | "
                                        "openssl x509 -noout -serial" % pod["address"]])[1]
            found.add(said.strip())
        return found

    assert serials() == {"serial=01"}
    # Another authority as well: what connected the nodes until now is worth nothing afterwards.
    certificates.authority(folder)
    cluster.machine.apply([certificates.secret(folder, "kv-tls", 2, names)])
    assert process.wait_until(lambda: serials() == {"serial=02"}, 60), cluster.machine.log("kv-skein-0")

    cluster.password = "another"
    cluster.apply()
    assert process.wait_until(lambda: all(cluster.ask(pod["address"], "PING") == "PONG" for pod in before.values()), 60)
    assert cluster.cli("GET", "key") == "value"
    assert cluster.machine.pods() == before
