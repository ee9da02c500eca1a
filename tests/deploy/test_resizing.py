"""A release that grows and shrinks by its values alone, while clients write."""

import pathlib
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from kubernetes.cluster import Failed, wait_for
from kubernetes.local import LocalCluster
from kubernetes.release import Release
from release_tasks import use_certificate

KEYS = 30000


def resize(release: Release, primaries: int, replicas: int = 1) -> None:
    """Returns when the cluster has that shape, knows no other node, and has all keys, evenly spread."""
    release.upgrade("primaries=%d" % primaries, "replicasPerPrimary=%d" % replicas)
    pods = list(release.pods())

    def balanced() -> bool:
        status = release.call("CLUSTER", "DRAIN", "STATUS")
        assert not re.search(r"(primaries|nodes):\w", status), status
        held = [len(release.ask(pod, "KEYS", "key:*")) for pod in pods]
        assert sum(held) == KEYS * (1 + replicas), held
        assert all(abs(count * primaries / KEYS - 1) < 0.05 for count in held), held
        return True

    wait_for("the keys to spread", balanced, 180, 2)
    for pod in pods:
        assert sorted(node.pod for node in release.nodes(pod)) == sorted(pods)


def test_from_three_primaries_to_six_and_back_and_over_the_old_volumes(release: Release) -> None:
    release.install()
    release.fill(KEYS)
    first = release.incarnations()
    for primaries in (6, 3, 4):
        with release.writing("to %d primaries" % primaries) as report:
            resize(release, primaries)
        assert report.library_errors == {}
    assert first.items() <= release.incarnations().items(), "a pod was restarted"


def test_shards_that_lose_some_of_their_pods(local_cluster: LocalCluster, release: Release) -> None:
    """Shards that formed together lie across the ordinals. Nodes that have restarted with keys change shards, too."""
    release.install("zones={%s}" % ",".join(local_cluster.zones()), "primaries=6")
    release.fill(KEYS)
    before = release.incarnations()
    local_cluster.run("kill", "-KILL", *local_cluster.pids(release.pods().values()))
    release.await_successors(before)
    release.settle()
    with release.writing("from 6 primaries in zones to 3") as report:
        resize(release, 3)
    assert report.library_errors == {}


def test_other_numbers_of_replicas_with_tls(release: Release, tmp_path: pathlib.Path) -> None:
    use_certificate(release, tmp_path, 1)
    release.install("tls.enabled=true", "tls.secretName=kv-tls", "reload.enabled=false")
    release.fill(KEYS)
    resize(release, 2, 2)
    resize(release, 2, 0)


def test_a_scale_down_names_the_pods_with_lost_keys(local_cluster: LocalCluster, release: Release) -> None:
    release.install("primaries=4", "replicasPerPrimary=0")
    for pid in local_cluster.pids(release.pods().values()):
        local_cluster.run("touch", "/proc/%s/root/data/lost-keys-1.rdb" % pid)
    with ThreadPoolExecutor(1) as pool:
        upgrade = pool.submit(release.upgrade, "primaries=3")
        # Helm deletes the Job when it has succeeded.
        wait_for("the Job", lambda: release.namespace.kubectl(
            "get", "pods", "--selector=job-name=kv-skein-scale", "--field-selector=status.phase=Running",
            "--output=name"))
        log = release.namespace.kubectl("logs", "--follow", "job/kv-skein-scale")
        upgrade.result()
    assert re.findall(r"keep the data directory of (\S+)", log) == ["kv-skein-3"], log


def test_a_scale_down_that_is_given_up(release: Release) -> None:
    release.install("config.cluster-balance-rate=2kb")
    release.fill(KEYS)
    before = release.incarnations()
    with pytest.raises(Failed, match="pre-upgrade hooks failed"):
        release.upgrade("primaries=2", "--timeout=20s")
    wait_for("the hook's reason", lambda: "still has slots" in release.namespace.kubectl("logs", "job/kv-skein-scale"))
    release.upgrade("primaries=3", wait=False)
    for pod in before:
        release.ask(pod, "CONFIG", "SET", "cluster-balance-rate", "0")
    resize(release, 3)
    assert release.incarnations() == before
