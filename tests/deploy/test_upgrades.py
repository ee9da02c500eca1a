"""Upgrades with zones, and from the last release, while clients write."""

import pathlib

import pytest

from chart_sources import released_chart
from kubernetes.cluster import image_values, wait_for
from kubernetes.local import LocalCluster
from kubernetes.release import CHART, Release
from test_runner import releases

KEYS = 3000


def zones_of(release: Release) -> dict[str, str]:
    return {name: pod["metadata"]["labels"]["skein/zone"] for name, pod in release.pods().items()}


class TestZones:
    @pytest.fixture(scope="class")
    def release(self, shared_release: Release) -> Release:
        zones = shared_release.namespace.cluster.zones()
        shared_release.install("zones={%s}" % ",".join(zones))
        return shared_release

    def test_replicas_are_in_other_zones_than_their_primaries(self, release: Release) -> None:
        zones = zones_of(release)
        assert all(zones[primary] != zones[replica] for primary, (replica,) in release.shards().items())

    def test_zones_are_upgraded_one_after_the_other(self, release: Release) -> None:
        def restarted() -> set[str]:
            return {pod for pod, now in release.incarnations().items() if now != before[pod]}

        zones, before = zones_of(release), release.incarnations()
        with release.writing("rolling upgrade, zone by zone"):
            for zone in sorted(set(zones.values())):
                release.upgrade("config.maxclients=5000", "updateZone=" + zone)
                assert restarted() == {pod for pod in zones if zones[pod] <= zone}

    def test_a_zone_can_be_lost_after_the_upgrade(self, local_cluster: LocalCluster, release: Release) -> None:
        zones = zones_of(release)
        release.upgrade("config.maxclients=5000", "updateZone=")  # The previous test may have done this.
        wait_for("a primary in each zone", lambda: len({zones[pod] for pod in release.shards()}) == 3)
        release.settle()
        with release.writing("a zone lost"):
            with local_cluster.crashing(pod for name, pod in release.pods().items() if zones[name] == "a"):
                release.namespace.kubectl("scale", "statefulset/kv-skein-a", "--replicas=0")
            wait_for("the failover", lambda: [zones[pod] != "a" for pod in release.shards()] == 3 * [True])


def settings(release: Release, name: str) -> set[str]:
    return {release.ask(pod, "CONFIG", "GET", name)[1] for pod in release.pods()}


def images(release: Release) -> set[str]:
    return {pod["spec"]["containers"][0]["image"] for pod in release.pods().values()}


def test_from_the_last_release_and_back(local_cluster: LocalCluster, release: Release, tmp_path: pathlib.Path) -> None:
    release.chart = released_chart(tmp_path, releases.LATEST)
    old_image = local_cluster.load_image({"skein-node": releases.build(releases.LATEST),
                                          "skein-admin": releases.build(releases.LATEST, "//ops/admin:skein-admin")})
    release.install(*image_values(old_image), "zones={%s}" % ",".join(local_cluster.zones()), "primaries=2")
    release.fill(KEYS)
    nodes = {node.pod: node.id for node in release.nodes()}
    release.chart = CHART
    with release.writing("upgrade of one zone, and a crash in another"):
        release.upgrade(*image_values(local_cluster.image), "updateZone=a", wait=False)
        assert images(release) == {old_image, local_cluster.image}
        before = release.incarnations()
        local_cluster.run("kill", "-KILL", *local_cluster.pids([release.pods()["kv-skein-b-0"]]))
        release.await_successors({"kv-skein-b-0": before["kv-skein-b-0"]})
        assert wait_for("the restarted node", lambda: settings(release, "write-commit")) == {"replica", "in-sync"}
        assert settings(release, "appendonly") == {"yes"}
    with release.writing("upgrade of the other zones"):
        release.upgrade("updateZone=")
    assert images(release) == {local_cluster.image} and settings(release, "write-commit") == {"in-sync"}
    assert settings(release, "cluster-shared-state") == {"no"}
    with release.writing("rollback"):
        release.upgrade("writeCommit=replica")
        release.namespace.helm("rollback", release.name, 1, "--timeout=10m")
        release.settle()
    assert images(release) == {old_image}
    assert {release.info(pod, "CLUSTER", "INFO").get("cluster_quorum_state", "off") for pod in nodes} == {"off"}
    assert release.stored_password() == release.access.password
    assert {node.pod: node.id for node in release.nodes()} == nodes
    assert release.readable(KEYS) == KEYS


def test_from_replica_to_the_default_mode_without_the_controller_and_back(release: Release) -> None:
    def states() -> set[str]:
        return {release.info(pod, "CLUSTER", "INFO").get("cluster_quorum_state", "off") for pod in release.pods()}

    release.install("primaries=2", "writeCommit=replica", "rollout.guarded=false")
    with release.writing("from replica to in-sync"):
        release.upgrade("writeCommit=")
        wait_for("the switch", lambda: states() == {"on"})
    assert settings(release, "write-commit") == {"in-sync"}
    with release.writing("rollback to replica"):
        release.namespace.helm("rollback", release.name, 1, "--timeout=10m")
        release.settle()
    assert settings(release, "write-commit") == {"replica"}
    wait_for("the switch", lambda: states() == {"off"})
