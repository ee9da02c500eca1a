"""A release that grows and shrinks by its values alone, with clients that write all the while."""

import re

import certificates
import process
from test_pods import SERVICES, Cluster, cluster  # noqa: F401

KEYS = 30000


def ask_all(release: Cluster, *words: str) -> dict[str, str]:
    return {name: release.ask(pod["address"], *words) for name, pod in release.machine.pods().items()}


def fill(release: Cluster) -> None:
    """Every node is offered every key, and takes its own."""
    for pod in release.machine.pods().values():
        command = "seq -f 'SET key:%%g value' %d | redis-cli %s -h %s --pipe >/dev/null 2>&1" % (
            KEYS, " ".join(release.options), pod["address"])
        release.machine.run(["bash", "-c", command], 60, {"REDISCLI_AUTH": release.password})


def resize(release: Cluster, primaries: int, replicas: int = 1) -> None:
    """Returns when the cluster has that shape, knows of no other node, and has all keys, evenly spread."""
    release.apply("primaries=%d" % primaries, "replicasPerPrimary=%d" % replicas)
    release.settle(180)
    release.await_replicas(replicas, primaries)

    def calm() -> bool:
        return ("cluster_size:%d" % primaries in release.cli("CLUSTER", "INFO") and
                not re.search(r"(primaries|nodes):\w", release.cli("CLUSTER", "DRAIN", "STATUS")))

    def keys() -> list[int]:
        return [said.count("key:") for said in ask_all(release, "KEYS", "key:*").values()]

    assert process.wait_until(calm, 180, 0.5), ask_all(release, "CLUSTER", "DRAIN", "STATUS")
    for said in ask_all(release, "CLUSTER", "NODES").values():
        assert len(said.splitlines()) == primaries * (1 + replicas), said
    assert process.wait_until(lambda: sum(keys()) == KEYS * (1 + replicas), 30, 0.5), keys()
    held = keys()
    print("\nkeys of the pods of %d primaries: %s" % (primaries, held))
    assert all(abs(count * primaries / KEYS - 1) < 0.05 for count in held)


def test_from_three_primaries_to_six_and_back_and_over_the_old_volumes(cluster: Cluster) -> None:  # noqa: F811
    cluster.install("preStopSeconds=1")
    fill(cluster)
    first = cluster.machine.pods()
    for primaries in (6, 3, 4):
        with cluster.load("to %d primaries" % primaries) as seen:
            resize(cluster, primaries)
        assert seen["errors"] == {}
    assert {name: cluster.machine.pods()[name] for name in first} == first, "a pod was restarted"


def test_groups_that_lose_some_of_their_pods(cluster: Cluster) -> None:  # noqa: F811
    """Groups that formed together lie across the ordinals. Nodes that have restarted with keys change groups, too."""
    cluster.install("preStopSeconds=1", "zones={a,b,c}", primaries=6)
    fill(cluster)
    for pod in cluster.machine.pods():
        cluster.machine.kill(pod)
    assert all(cluster.machine.await_pod(pod, restarts=1, timeout=90) for pod in cluster.machine.pods())
    assert process.wait_until(
        lambda: all("cluster_state:ok" in said for said in ask_all(cluster, "CLUSTER", "INFO").values()), 60, 0.5)
    with cluster.load("from 6 primaries in zones to 3") as seen:
        resize(cluster, 3)
    assert seen["errors"] == {}


def test_other_numbers_of_replicas_with_tls(cluster: Cluster) -> None:  # noqa: F811
    certificates.authority(cluster.folder)
    cluster.machine.apply([certificates.secret(cluster.folder, "kv-tls", 1, ["*.kv-skein-nodes." + SERVICES])])
    cluster.options = ["--tls", "--cacert", str(cluster.folder / "ca.crt")]
    cluster.install("preStopSeconds=1", "tls.enabled=true", "tls.secretName=kv-tls", "reload.enabled=false",
                    "writeCommit=disk")
    fill(cluster)
    resize(cluster, 2, 2)
    resize(cluster, 2, 0)


def test_a_scale_down_that_is_given_up(cluster: Cluster) -> None:  # noqa: F811
    cluster.install("preStopSeconds=1", "config.cluster-balance-rate=2kb")
    fill(cluster)
    code, said = cluster.hook(cluster.objects("primaries=2"), 15)
    assert code != 0 and "still has slots" in said, said
    cluster.apply()
    ask_all(cluster, "CONFIG", "SET", "cluster-balance-rate", "0")
    resize(cluster, 3)
