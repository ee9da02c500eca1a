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
        shared_release.install("zones={%s}" % ",".join(zones), "writeCommit=quorum")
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


def test_from_the_chart_and_image_of_the_last_release(local_cluster: LocalCluster, release: Release,
                                                      tmp_path: pathlib.Path) -> None:
    release.chart = released_chart(tmp_path, releases.LATEST)
    programs = {"skein-node": releases.build(releases.LATEST),
                "skein-admin": releases.build(releases.LATEST, "//ops/admin:skein-admin")}
    release.install(*image_values(local_cluster.load_image(programs)))
    release.fill(KEYS)
    nodes = {node.pod: node.id for node in release.nodes()}
    release.chart = CHART
    with release.writing("upgrade from the last release"):
        release.upgrade(*image_values(local_cluster.image))
    assert {pod["spec"]["containers"][0]["image"] for pod in release.pods().values()} == {local_cluster.image}
    with release.writing("then to quorum"):
        release.upgrade("writeCommit=quorum")
    assert release.stored_password() == release.access.password
    assert {node.pod: node.id for node in release.nodes()} == nodes
    assert release.readable(KEYS) == KEYS
