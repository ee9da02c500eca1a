"""The chart as `helm template` renders it, without access to a cluster."""

import json
import pathlib
import re
import shutil
import subprocess
from typing import Callable

import pytest

from conftest import CHART, Objects
from kubernetes.release import WITH_HOOKS, flags
from rendered_chart import of

yaml = pytest.importorskip("yaml", reason="python3-yaml is not here: run ops/install deploy")

Helm = Callable[..., "subprocess.CompletedProcess[str]"]
Render = Callable[..., Objects]
TLS = "tls.enabled=true,tls.secretName=tls"


def plain(helm: Helm, *values: str, chart: pathlib.Path = CHART) -> Objects:
    done = helm("template", "kv", str(chart), "--namespace=shop", *flags(values))
    assert done.returncode == 0, done.stderr
    return [one for one in yaml.safe_load_all(done.stdout) if one]


def test_the_same_values_give_the_same_objects_and_no_hooks(helm: Helm) -> None:
    values = "zones={a,b,c},restore.claimName=backups"
    objects = plain(helm, values)
    assert objects == plain(helm, values, "--is-upgrade") and "helm.sh/hook" not in json.dumps(objects)
    (job,), (changed,) = of(objects, "Job"), of(plain(helm, values, "image.tag=9.0.0"), "Job")
    assert job["metadata"]["name"] != changed["metadata"]["name"]


def test_the_controller_has_the_checksum_of_all_statefulsets(helm: Helm) -> None:
    def checksum(value: str) -> str:
        objects = plain(helm, "zones={a,b}", value)
        (found,) = {one["metadata"]["annotations"]["skein/checksum"] for one in of(objects, "StatefulSet")}
        assert all(one["spec"]["updateStrategy"] == {"type": "OnDelete"} for one in of(objects, "StatefulSet"))
        assert "--watch=" + found in of(objects, "Deployment")[0]["spec"]["template"]["spec"]["containers"][0]["args"]
        return str(found)

    assert len(set(map(checksum, ["primaries=3", "primaries=4", "updateZone=a", "config.maxclients=5"]))) == 4


def test_a_version_of_flux_gives_valid_labels(helm: Helm, tmp_path: pathlib.Path) -> None:
    file = shutil.copytree(CHART, tmp_path / "skein") / "Chart.yaml"
    file.write_text(re.sub(r"(?m)^version:.*", "version: 9.0.0+%s.b" % (50 * "a"), file.read_text()))
    assert {one["metadata"]["labels"]["helm.sh/chart"] for one in plain(helm, chart=file.parent)} == {
        "skein-9.0.0_" + 50 * "a"}


@pytest.mark.parametrize("values, expected", [
    ("primaries=3", "fast"), ("persistence.storageClass=own", "own"),
    ("persistence.ignoreGlobalStorageClass=true", None)])
def test_the_global_storage_class(render: Render, values: str, expected: str | None) -> None:
    (nodes,) = of(render("global.storageClass=fast", values), "StatefulSet")
    assert nodes["spec"]["volumeClaimTemplates"][0]["spec"].get("storageClassName") == expected


def test_nodes_follow_the_secret_unless_the_configuration_has_users(render: Render) -> None:
    for value, names in ("auth.password=a", ["skein", "reload"]), ("config.user=app on", ["skein"]):
        (nodes,) = of(render(value), "StatefulSet")
        assert [one["name"] for one in nodes["spec"]["template"]["spec"]["containers"]] == names


@pytest.mark.parametrize("values, file, origin", [
    ("auth.existingSecret=ours,auth.secretKeys.password=pw", "password", ("secret", "ours", "pw")),
    ("auth.existingSecret=ours,auth.secretKeys.clusterSecret=", "cluster-secret",
     ("secret", "kv-skein-cluster-secret", "cluster-secret")),
    (TLS, "ca.crt", ("secret", "tls", "tls.crt")),
    (TLS + ",tls.authClients=yes", "ca.crt", ("secret", "tls", "ca.crt")),
    (TLS + ",tls.ca.configMapName=roots,tls.ca.key=pem", "ca.crt", ("configMap", "roots", "pem")),
])
def test_every_pod_mounts_the_chosen_key(render: Render, values: str, file: str, origin: tuple[str, ...]) -> None:
    objects = render(values)
    for owner in of(objects, "StatefulSet") + of(objects, "Deployment") + of(objects, "Job"):
        sources = [pair for volume in owner["spec"]["template"]["spec"]["volumes"]
                   for source in volume.get("projected", {}).get("sources", ()) for pair in source.items()]
        assert [(kind, source["name"], item["key"]) for kind, source in sources for item in source.get("items", ())
                if item["path"] == file] == [origin]


def test_only_backups_may_reach_object_storage(render: Render) -> None:
    objects = render("networkPolicy.egress.enabled=true,networkPolicy.egress.apiServer[0].ports[0].port=8443",
                     "backup.follow=true,backup.url=s3://b,backup.secretName=s3")
    _, general, storage = (one["spec"] for one in of(objects, "NetworkPolicy"))
    assert [[port["port"] for port in rule["ports"]] for rule in general["egress"][1:]] == [[53, 53], [8443]]
    for owner in of(objects, "StatefulSet") + of(objects, "Deployment") + of(objects, "Job"):
        name = owner["spec"]["template"]["metadata"]["labels"]["app.kubernetes.io/name"]
        assert name in general["podSelector"]["matchExpressions"][0]["values"]
        assert (name in storage["podSelector"]["matchExpressions"][0]["values"]) is (name == "skein-follower")


@pytest.mark.parametrize("values, sizes", [
    ("primaries=3", [None]), ("sharding=false,witness.enabled=true", [None, 1]),
    ("rollout.guarded=false", [6]), ("autoBalance=false", [6]), (WITH_HOOKS, [6])])
def test_without_hooks_only_the_controller_lowers_a_size(helm: Helm, values: str, sizes: list[int | None]) -> None:
    objects = plain(helm, values)
    assert [one["spec"].get("replicas") for one in of(objects, "StatefulSet")] == sizes
    assert ("--set-sizes" in json.dumps(objects)) is (None in sizes)


def test_without_hooks_the_last_image_is_refused(helm: Helm) -> None:
    """Its controller sets no sizes, so the manifests would need `replicas` until the next change of the image."""
    done = helm("template", "kv", str(CHART), "--set=image.tag=0.5.0")
    assert done.returncode != 0 and "Upgrade the chart and the image together" in done.stderr
    assert plain(helm, "image.tag=0.5.0", WITH_HOOKS)


def test_a_pod_stops_within_minutes_and_a_sync_fails_within_minutes(render: Render) -> None:
    """Karpenter deletes a pod, whatever the budget says, one grace period before the deadline of its machine."""
    objects = render(TLS)
    assert of(objects, "StatefulSet")[0]["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] == 180
    assert of(objects, "Deployment")[0]["spec"]["progressDeadlineSeconds"] == 600
    jobs = {one["metadata"]["name"]: one["spec"] for one in of(objects, "Job")}
    assert jobs["kv-skein-check"]["activeDeadlineSeconds"] == 600
    assert "--timeout=600" in str(jobs["kv-skein-scale"]) and "FailJob" in str(jobs["kv-skein-scale"])


def test_the_dashboard_stays_with_its_release_when_that_has_no_series(render: Render) -> None:
    """Grafana gives a query variable its first option if the saved value is no longer among them."""
    (dashboard,) = [one for one in of(render("metrics.dashboard.enabled=true"), "ConfigMap")
                    if one["metadata"]["name"].endswith("-dashboard")]
    (text,) = dashboard["data"].values()
    variables = {one["name"]: one["type"] for one in json.loads(text)["templating"]["list"]}
    assert variables == {"source": "datasource", "namespace": "textbox", "release": "textbox"}
