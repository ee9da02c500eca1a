"""`tests/chaos/run --pods` against a release of the chart."""

import pathlib
import shlex

import pytest

from kubernetes.cluster import Failed
from kubernetes.local import LocalCluster
from kubernetes.release import Release
from programs import ROOT


def chaos(release: Release, folder: pathlib.Path, *options: str) -> str:
    cluster, password = release.namespace.cluster, "REDISCLI_AUTH=" + release.access.password
    output = cluster.run("env", password, ROOT / "tests" / "chaos" / "run", "--pods=" + release.namespace.name,
                         "--kubectl=" + shlex.join(cluster.command("kubectl")), "--yes", "--rate=200",
                         "--page=%s" % (folder / "chaos.html"), *options, timeout=1200)
    print(output)
    return output


class TestQuorum:
    """The harness checks this mode for lost writes and for linearizability."""

    @pytest.fixture(scope="class")
    def release(self, shared_release: Release) -> Release:
        shared_release.install("writeCommit=quorum")
        return shared_release

    def test_through_forwarded_ports(self, release: Release, tmp_path: pathlib.Path) -> None:
        before = release.incarnations()
        output = chaos(release, tmp_path, "--only", "kill-primary", "kill-replica", "terminate-primary")
        context = release.namespace.kubectl("config", "current-context").strip()
        assert "in context " + context in output and output.endswith("3 passed, 0 failed\n")
        assert release.incarnations() != before

    def test_at_the_addresses_of_the_pods(self, local_cluster: LocalCluster, release: Release,
                                          tmp_path: pathlib.Path) -> None:
        output = chaos(release, tmp_path, "--direct", "--only", "kill-pair", "kill-everything", "rolling-restart")
        assert output.endswith("3 passed, 0 failed\n")

    def test_the_pods_must_be_the_whole_cluster(self, release: Release, tmp_path: pathlib.Path) -> None:
        with pytest.raises(Failed, match="(?s)exit code 2.*no running pod"):
            chaos(release, tmp_path, "--selector=app=absent")
        with pytest.raises(Failed, match="(?s)exit code 2.*not the 5 that were named"):
            chaos(release, tmp_path, "--selector=%s,apps.kubernetes.io/pod-index!=0" % release.selector)


def test_pods_without_volumes_are_not_deleted(release: Release, tmp_path: pathlib.Path) -> None:
    release.install("persistence.enabled=false", "primaries=1")
    with pytest.raises(Failed, match="(?s)exit code 2.*needs pods of a StatefulSet with persistent volumes"):
        chaos(release, tmp_path, "--only=kill-replica")
