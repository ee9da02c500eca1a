"""On Kubernetes: upgrades that are refused, that wait, and that repair a release."""

import concurrent.futures
import pathlib
import re
from typing import Any

import pytest

from chart_sources import released_chart
from kubernetes.cluster import Failed, image_values, wait_for
from kubernetes.local import LocalCluster
from kubernetes.release import CHART, Release, is_ready
from release_tasks import run_commands, use_certificate
from test_runner import releases

KEYS = 300


def state(release: Release) -> Any:
    """What a refused upgrade must leave alone."""
    sets = release.namespace.list("statefulsets", release.selector)
    return (release.incarnations(), release.namespace.get("configmap", release.service)["data"], release.shards(),
            {name: one["metadata"]["generation"] for name, one in sets.items()})


def refusal(release: Release, *values: str) -> str:
    with pytest.raises(Failed) as caught:
        release.upgrade(*values, wait=False)
    return str(caught.value)


def rollout_log(release: Release) -> str:
    try:
        return release.namespace.kubectl("logs", "deployment/kv-skein-controller")
    except Failed:
        return ""


def strategies(release: Release) -> set[str]:
    sets = release.namespace.list("statefulsets", release.selector).values()
    return {one["spec"]["updateStrategy"]["type"] for one in sets}


def set_image(release: Release, pod: str, image: str) -> None:
    release.namespace.kubectl("set", "image", "pod/" + pod, "skein=" + image)


class TestOneRelease:
    @pytest.fixture(scope="class")
    def release(self, shared_release: Release) -> Release:
        shared_release.install("primaries=2")
        shared_release.fill(KEYS)
        return shared_release

    @pytest.mark.parametrize("values, reason", [
        ("config.maxmemory-polcy=allkeys-lru,primaries=1", "did you mean 'maxmemory-policy'?"),
        ("auth.usersSecret=absent", "users.acl"),
        ("persistence.size=16Gi,primaries=1", "--cascade=orphan"),
        ("persistence.size=1Gi", "cannot shrink"),
        ("persistence.storageClass=other", "a StatefulSet cannot change them"),
        ("persistence.enabled=false", "this release was installed with true"),
        ("primaries=5,autoBalance=false", "installed with '2', not '5'"),
        ("primaries=5,replicasPerPrimary=0", "only new pods become new primaries"),
        ("zones={a,b}", "installed with '', not 'a b'"),
        ("tls.enabled=true,tls.secretName=x", "installed with 'false', not 'true'"),
        ("replicasPerPrimary=0,formCluster=false", "statefulset kv-skein --replicas 3"),
        ("auth.password=new,reload.enabled=false", "Set reload.enabled=true"),
    ])
    def test_a_bad_change_touches_nothing(self, release: Release, values: str, reason: str) -> None:
        before = state(release)
        with release.writing("a refused upgrade"):
            assert reason in refusal(release, values)
        assert state(release) == before

    def test_only_another_size_runs_the_resize_hook(self, release: Release) -> None:
        def hooks(value: str) -> str:
            return release.namespace.helm("upgrade", release.name, release.chart, "--reset-then-reuse-values",
                                          "--dry-run=server", "--set=" + value)

        assert "hook: pre-rollback" in hooks("config.maxclients=5")
        for size in ("primaries=1", "primaries=5", "primaries=4,replicasPerPrimary=1", "replicasPerPrimary=2"):
            assert "hook: pre-upgrade,pre-rollback" in hooks(size), size

    def test_an_upgrade_waits_for_a_pod_that_goes_down_meanwhile(self, release: Release) -> None:
        image = release.namespace.cluster.image
        before = release.incarnations()
        with release.writing("an upgrade that waits"), concurrent.futures.ThreadPoolExecutor(1) as pool:
            upgrade = pool.submit(release.upgrade, "config.maxclients=5000", wait=False)
            # An outdated pod would be replaced, so this stops one that is up to date.
            wait_for("the second restart", lambda: "Restarting kv-skein-2" in rollout_log(release), 240, 0.2)
            wait_for("its end", lambda: release.incarnations().get("kv-skein-2") != before["kv-skein-2"], interval=0.2)
            set_image(release, "kv-skein-3", image + "-absent")
            wait_for("the rollout to wait", lambda: re.search(
                r"(?s)Restarting kv-skein-2.*Waiting: kv-skein-\d is not ready.*\n$", rollout_log(release))
                and not is_ready(release.pods()["kv-skein-3"]))
            assert release.incarnations()["kv-skein-0"] == before["kv-skein-0"]

            set_image(release, "kv-skein-3", image)
            upgrade.result()
        release.settle()
        assert all(release.ask(pod, "CONFIG", "GET", "maxclients")[1] == "5000" for pod in before)

    def test_a_rollback_repairs_a_pod_that_cannot_start(self, release: Release) -> None:
        release.upgrade()
        before = release.incarnations()
        del before["kv-skein-3"]
        with release.writing("an upgrade rolled back"), concurrent.futures.ThreadPoolExecutor(1) as pool:
            upgrade = pool.submit(refusal, release, "resources.requests.cpu=1000", "--timeout=40s")
            wait_for("the rollout to stall", lambda: "Insufficient cpu" in str(release.pods().get("kv-skein-3")))
            assert "post-upgrade hooks failed" in upgrade.result()
            release.namespace.helm("rollback", release.name, "--wait")
            release.settle()
        assert before.items() <= release.incarnations().items()

    def test_a_stalled_rollout_fails_with_its_cause(self, release: Release) -> None:
        release.upgrade()
        reason = refusal(release, "resources.requests.cpu=1000", "rollout.stallSeconds=20")
        assert re.search(r"made no progress.*kv-skein-3 is not ready: .*Insufficient cpu", reason), reason
        with pytest.raises(Failed, match="exceeded its progress deadline"):
            release.namespace.kubectl("rollout", "status", "deployment/kv-skein-controller")
        release.namespace.helm("rollback", release.name, "--wait")
        release.settle()

    def test_a_rollout_obeys_the_budget_and_may_outlast_its_deadline(self, release: Release) -> None:
        def allow(pods: int) -> None:
            release.namespace.kubectl("patch", "pdb/kv-skein", "--field-manager=helm", "--type=merge",
                                      '--patch={"spec": {"maxUnavailable": %d}}' % pods)

        release.upgrade("rollout.stallSeconds=25")
        before = release.incarnations()
        allow(0)
        release.namespace.kubectl("rollout", "restart", "statefulset/kv-skein")
        wait_for("the refusal", lambda: "violate the pod's disruption budget" in rollout_log(release))
        assert release.incarnations() == before and all(map(is_ready, release.pods().values()))
        allow(1)
        wait_for("a restart", lambda: release.incarnations() != before)
        release.namespace.kubectl("rollout", "status", "deployment/kv-skein-controller", "--timeout=5m")
        assert not before.items() & release.incarnations().items()
        # Helm would keep the mark of the restart, and a later test would lose it with the StatefulSet.
        mark = "/spec/template/metadata/annotations/kubectl.kubernetes.io~1restartedAt"
        release.namespace.kubectl("patch", "statefulset/kv-skein", "--type=json",
                                  '--patch=[{"op": "remove", "path": "%s"}]' % mark)
        release.namespace.helm("rollback", release.name, "--wait", "--force-conflicts")
        release.settle()

    def test_larger_volumes_by_the_commands_of_the_refusal(self, release: Release) -> None:
        before = release.incarnations()
        commands = refusal(release, "persistence.size=16Gi")
        try:
            run_commands(release, commands)
        except Failed as error:  # Not every storage class can enlarge a volume.
            assert "storageclass that provisions the pvc must support resize" in str(error)
            run_commands(release, commands.strip().splitlines()[-1])
        release.upgrade("persistence.size=16Gi")
        (claim,) = release.namespace.get("statefulset", "kv-skein")["spec"]["volumeClaimTemplates"]
        assert claim["spec"]["resources"]["requests"]["storage"] == "16Gi"
        assert release.incarnations() == before

    def test_a_reinstall_keeps_the_password_and_must_not_be_smaller(self, release: Release) -> None:
        password = release.access.password
        release.uninstall()
        with pytest.raises(Failed, match="hold a cluster with primaries=2, replicasPerPrimary=1"):
            release.install("primaries=1")
        release.install("primaries=2")
        assert release.access.password == password
        assert release.readable(KEYS) == KEYS

        # Chart 0.1.0 left no record of the size.
        release.uninstall()
        release.namespace.kubectl("delete", "configmap", release.service)
        with pytest.raises(Failed, match="no pod would use: data-kv-skein-2, data-kv-skein-3"):
            release.install("primaries=1")


def test_one_upgrade_restarts_all_zones_one_pod_at_a_time(release: Release) -> None:
    zones = release.namespace.cluster.zones()
    release.install("zones={%s}" % ",".join(zones), "primaries=2")
    before = release.incarnations()
    most_down = 0
    with release.writing("all zones in one upgrade"), concurrent.futures.ThreadPoolExecutor(1) as pool:
        upgrade = pool.submit(release.upgrade, "config.maxclients=5000", wait=False)
        while concurrent.futures.wait([upgrade], 0.5).not_done:
            most_down = max(most_down, len(before) - sum(map(is_ready, release.pods().values())))
        upgrade.result()
    assert most_down == 1
    assert all(release.ask(pod, "CONFIG", "GET", "maxclients")[1] == "5000" for pod in before)

    before = release.incarnations()
    release.upgrade("config.maxclients=6000", "updateZone=" + zones[2])
    assert {pod for pod, now in release.incarnations().items() if now != before[pod]} == {"kv-skein-%s-0" % zones[2]}

    release.upgrade("rollout.guarded=false", "updateZone=" + zones[1])
    assert release.ask("kv-skein-%s-0" % zones[1], "CONFIG", "GET", "maxclients")[1] == "6000"
    assert release.ask("kv-skein-%s-0" % zones[0], "CONFIG", "GET", "maxclients")[1] == "5000"

    release.namespace.helm("rollback", release.name, 2)
    release.settle()
    assert strategies(release) == {"OnDelete"}
    assert all(release.ask(pod, "CONFIG", "GET", "maxclients")[1] == "5000" for pod in before)


def test_pods_restart_in_batches(release: Release) -> None:
    release.install("primaries=4", "rollout.batchSize=0")
    before = release.incarnations()
    with release.writing("batches"), concurrent.futures.ThreadPoolExecutor(1) as pool:
        # A revision that cannot start costs one pod, and the next upgrade takes over.
        assert "post-upgrade hooks failed" in refusal(release, "resources.requests.cpu=1000", "--timeout=60s")
        wait_for("the rollout to stall", lambda: "is not ready" in rollout_log(release).partition("Restarting")[2])
        assert len(before.items() - release.incarnations().items()) <= 1

        upgrade = pool.submit(release.upgrade, "resources.requests.cpu=10m", "config.maxclients=5000", wait=False)
        wait_for("a batch", lambda: re.search(r"Restarting kv-skein-\d, kv", rollout_log(release)), 300)
        upgrade.result()
    release.settle()
    assert all(release.ask(pod, "CONFIG", "GET", "maxclients")[1] == "5000" for pod in before)


def test_a_failed_install_is_repaired_and_then_grows_with_another_configuration(release: Release) -> None:
    release.install("primaries=1", "config.maxclients=many", wait=False)
    wait_for("the nodes to fail", lambda: [count > 0 for _, count in release.incarnations().values()] == 2 * [True])
    release.upgrade("config.maxclients=5000", wait=False)
    release.settle()
    release.fill(KEYS)
    release.upgrade("primaries=2", "config.maxclients=6000")
    assert all(release.ask(pod, "CONFIG", "GET", "maxclients")[1] == "6000" for pod in release.pods())
    assert release.readable(KEYS) == KEYS


def test_the_values_of_the_last_release_are_reused(local_cluster: LocalCluster, release: Release,
                                                   tmp_path: pathlib.Path) -> None:
    """With --reuse-values, Helm does not add the values that the chart has gained."""
    use_certificate(release, tmp_path, 1)
    release.chart = released_chart(tmp_path, releases.LATEST)
    programs = {"skein-node": releases.build(releases.LATEST),
                "skein-admin": releases.build(releases.LATEST, "//ops/admin:skein-admin")}
    release.install(*image_values(local_cluster.load_image(programs)),
                    "primaries=1", "tls.enabled=true", "tls.secretName=kv-tls")
    release.fill(KEYS)
    upgrade = ["upgrade", release.name, CHART, "--reuse-values", "--set=" + ",".join(image_values(local_cluster.image))]
    release.namespace.helm(*upgrade)
    images = {one["image"] for pod in release.pods().values() for one in pod["spec"]["containers"]}
    assert images == {local_cluster.image}
    assert release.readable(KEYS) == KEYS
