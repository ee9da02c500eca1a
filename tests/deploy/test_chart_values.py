"""The rendered chart: its use as a dependency, the customary values, and what an upgrade must not change."""

import json
import pathlib
import subprocess
from typing import Any, Callable

import pytest

from chart_sources import parent_chart, released_chart
from kubernetes.cluster import Object
from kubernetes.release import CHART, WITH_HOOKS, flags
from rendered_chart import schema_errors
from test_runner import releases

yaml = pytest.importorskip("yaml", reason="python3-yaml is not here: run ops/install deploy")

Helm = Callable[..., "subprocess.CompletedProcess[str]"]
CUSTOM = "--values=%s" % pathlib.Path(__file__).with_name("custom_values.yaml")
TLS = "tls.enabled=true,tls.issuer.name=ca"


def rendered(helm: Helm, *values: str, chart: pathlib.Path = CHART, release: str = "kv") -> dict[str, Object]:
    """The objects of an upgrade, by KIND/NAME."""
    done = helm("template", release, str(chart), "--namespace=shop", "--is-upgrade", WITH_HOOKS, *flags(values))
    assert done.returncode == 0, done.stderr
    pairs = [(one["kind"] + "/" + one["metadata"]["name"], one) for one in yaml.safe_load_all(done.stdout) if one]
    assert len(dict(pairs)) == len(pairs), "two objects have the same name"
    return dict(pairs)


def pods_of(objects: dict[str, Object]) -> dict[str, Object]:
    found = {}
    for name, one in objects.items():
        owner = one["spec"]["jobTemplate"] if one["kind"] == "CronJob" else one
        if pod := one if one["kind"] == "Pod" else owner.get("spec", {}).get("template"):
            found[name] = pod
    return found


def selected(objects: dict[str, Object], name: str) -> set[str]:
    """The owners of the pods that this object selects."""
    selector = objects[name]["spec"]["selector"]
    return {owner for owner, pod in pods_of(objects).items()
            if selector.get("matchLabels", selector).items() <= pod["metadata"]["labels"].items()}


@pytest.mark.parametrize("release, values", [
    ("kv", "backup.schedule=@daily,backup.claimName=b,metrics.podMonitor.enabled=true,metrics.dashboard.enabled=true"),
    ("my-skein", "zones={a,b,c},external.enabled=true,persistence.storageClass=fast"),
    ("kv", "sharding=false,witness.enabled=true,zones={1,2},witness.zone=0," + TLS),
    ("kv", "sharding=false,persistence.enabled=false"),
])
def test_names_and_immutable_fields_are_those_of_the_last_release(helm: Helm, tmp_path: pathlib.Path, release: str,
                                                                  values: str) -> None:
    def fixed(one: Object) -> list[Any]:
        fields = ("selector", "podSelector", "serviceName", "podManagementPolicy", "volumeClaimTemplates", "clusterIP")
        return [one.get("roleRef"), *map(one.get("spec", {}).get, fields),
                one["metadata"].get("annotations", {}).get("helm.sh/resource-policy")]

    old = rendered(helm, values, chart=released_chart(tmp_path, releases.LATEST), release=release)
    new = rendered(helm, values, "commonLabels.a=b,commonAnnotations.a=b,serviceAccount.create=true", release=release)
    assert {name: fixed(new[name]) for name in old} == {name: fixed(one) for name, one in old.items()}


def test_dependencies_stay_apart(helm: Helm, tmp_path: pathlib.Path) -> None:
    values = {"enabled": True, "metrics": {name: {"enabled": True} for name in ("podMonitor", "alerts", "dashboard")}}
    objects = rendered(helm, chart=parent_chart(tmp_path, {"skein": values, "Job_queue": values,
                                                           "unused": {"enabled": False}}))
    assert "unused" not in str(list(objects))
    for name in ("kv-skein", "kv-job-queue"):
        for kind in ("StatefulSet/", "Service/", "PodDisruptionBudget/", "PodMonitor/"):
            assert selected(objects, kind + name) == {"StatefulSet/" + name}


def test_an_alias_that_may_be_installed_is_not_renamed_without_cluster_access(helm: Helm,
                                                                              tmp_path: pathlib.Path) -> None:
    values = {"cache": {"auth": {"existingSecret": "ours"}}}
    old = rendered(helm, chart=parent_chart(tmp_path / "old", values, released_chart(tmp_path, releases.FOURTH)))
    chart = parent_chart(tmp_path / "new", values)
    assert "cache.nameOverride: set it to skein" in helm("template", "kv", str(chart)).stderr
    assert old.keys() <= rendered(helm, "cache.nameOverride=skein", chart=chart).keys()


def test_the_customary_values_reach_every_pod(helm: Helm) -> None:
    objects = rendered(helm, CUSTOM)
    pods = pods_of(objects)
    assert len(pods) == 10 and "kv-skein" not in json.dumps(objects)
    for one in [*objects.values(), *pods.values()]:
        assert (one["metadata"]["labels"]["team"], one["metadata"]["annotations"]["owner"]) == ("42", "shop: carts")
    for name, pod in pods.items():
        spec, is_node = pod["spec"], name.startswith("StatefulSet")
        assert spec["serviceAccountName"] == ("carts-rollout" if name.endswith(("rollout", "controller")) else "ours")
        assert spec["imagePullSecrets"] == [{"name": "own"}, {"name": "mirror"}]
        assert spec["securityContext"]["runAsUser"] == 1000680000 and spec["priorityClassName"] == "high"
        assert "nodeAffinity" in spec["affinity"] and ("podAntiAffinity" in spec["affinity"]) is is_node
        (spread,) = spec["topologySpreadConstraints"]
        assert spread["labelSelector"]["matchLabels"].items() <= pod["metadata"]["labels"].items()
        assert spec["volumes"][-1]["name"] == spec["containers"][0]["volumeMounts"][-1]["name"] == "extra"
        assert {"name": "TZ", "value": "UTC"} in spec["containers"][0]["env"]
        containers = {one["name"]: one for one in spec["containers"] + spec.get("initContainers", [])}
        assert ("agent" in containers) is ("prepare" in containers) is is_node
        for container in containers.values():
            assert container["image"].startswith("mirror.example/")
            assert container["securityContext"]["readOnlyRootFilesystem"] is False
    assert schema_errors(list(objects.values())) == []


def test_the_network_policy_admits_renamed_jobs(helm: Helm) -> None:
    objects = rendered(helm, CUSTOM, "networkPolicy.clients[0].podSelector.matchLabels.app=web")
    _, jobs, _ = objects["NetworkPolicy/carts"]["spec"]["ingress"][1]["from"]
    names = {pod["metadata"]["labels"]["app.kubernetes.io/name"] for pod in pods_of(objects).values()}
    assert names - set(jobs["podSelector"]["matchExpressions"][0]["values"]) == {"store", "store-check"}


def test_each_kind_of_pod_can_differ(helm: Helm) -> None:
    pods = pods_of(rendered(helm, CUSTOM, "--set-json=witness.extraContainers=[]", "follower.resources.limits.cpu=3",
                            "jobs.podSecurityContext.runAsUser=7,jobs.extraContainers[0].name=tunnel"))
    node, witness, job, follower = (pods[name]["spec"] for name in (
        "StatefulSet/carts", "StatefulSet/carts-witness", "CronJob/carts-backup", "Deployment/carts-follower"))
    assert [one["containers"][-1]["name"] for one in (node, witness, job, follower)] == [
        "agent", "reload", "backup", "tunnel"]
    assert [(one["name"], one["restartPolicy"]) for one in job["initContainers"]] == [("tunnel", "Always")]
    assert [one["securityContext"]["runAsUser"] for one in (node, job, follower)] == [1000680000, 7, 7]
    assert [one["containers"][0]["resources"]["limits"]["cpu"] for one in (job, follower)] == [1, 3]


def test_the_platform_can_assign_the_ids(helm: Helm, tmp_path: pathlib.Path) -> None:
    ids = {"runAsUser", "runAsGroup", "fsGroup"}
    for objects in (rendered(helm, *("podSecurityContext.%s=null" % name for name in ids)),
                    rendered(helm, chart=parent_chart(tmp_path, {"cache": {"platformAssignsIds": True}}))):
        for pod in pods_of(objects).values():
            assert not ids & pod["spec"]["securityContext"].keys()
            assert {one["projected"]["defaultMode"] for one in pod["spec"]["volumes"]
                    if one["name"] == "secret"} == {0o444}


def test_a_dash_selects_volumes_without_a_storage_class(helm: Helm) -> None:
    (claim,) = rendered(helm, "persistence.storageClass=-")["StatefulSet/kv-skein"]["spec"]["volumeClaimTemplates"]
    assert claim["spec"]["storageClassName"] == ""


@pytest.mark.parametrize("values, message", [
    ("podSecurityContext.enabled=false", "platformAssignsIds"),
    ("jobs.securityContext.enabled=true", "platformAssignsIds"),
    ("extraEnv[0].name=A,extraEnv[0].value=1", "want null or string"),
])
def test_values_that_would_make_invalid_pods_are_refused(helm: Helm, values: str, message: str) -> None:
    done = helm("template", "kv", str(CHART), "--set", values)
    assert done.returncode != 0 and message in done.stderr


def test_reused_values_of_an_earlier_chart_get_the_default_security_contexts(helm: Helm) -> None:
    absent = ("podSecurityContext", "securityContext", "serviceAccount", "https", "follower", "affinity", "extraEnv",
              "commonLabels", "commonAnnotations", "readService", "extraContainers", "nameOverride")
    assert pods_of(rendered(helm, TLS, *(name + "=null" for name in absent))) == pods_of(rendered(helm, TLS))


@pytest.mark.parametrize("values, image", [
    ("image.registry=a.example", "a.example/skein:v"),
    ("image.registry=a.example,global.imageRegistry=b.example/,image.repository=team/skein", "b.example/team/skein:v"),
    ("global.imageRegistry=b.example,image.repository=host:5000/skein", "host:5000/skein:v"),
    ("image.digest=sha256:" + 64 * "a", "skein:v@sha256:" + 64 * "a"),
])
def test_the_name_of_the_image(helm: Helm, values: str, image: str) -> None:
    pods = pods_of(rendered(helm, values, "image.tag=v"))
    assert {pod["spec"]["containers"][0]["image"] for pod in pods.values()} == {image}


@pytest.mark.parametrize("section, service, values", [
    ("service", "kv-skein", "sharding=false"), ("readService", "kv-skein-read", "sharding=false"),
    ("proxy", "kv-skein-proxy", "sharding=true"),
    ("external", "kv-skein-1", "external.enabled=true,primaries=1,external.addresses={192.0.2.1,192.0.2.2}"),
])
def test_a_service_can_be_exposed(helm: Helm, section: str, service: str, values: str) -> None:
    own = ("type=LoadBalancer", "loadBalancerSourceRanges={10.0.0.0/8}", "labels.a=b", "annotations.a=b")
    objects = rendered(helm, values, TLS, *(section + "." + value for value in own))
    found = objects["Service/" + service]
    assert (found["spec"]["type"], found["spec"]["loadBalancerSourceRanges"]) == ("LoadBalancer", ["10.0.0.0/8"])
    assert found["metadata"]["labels"]["a"] == found["metadata"]["annotations"]["a"] == "b"
    assert section == "external" or service + ".shop.svc" in objects["Certificate/kv-skein"]["spec"]["dnsNames"]


def test_https_comes_with_tls_and_leaves_probes_and_scrapers_alone(helm: Helm) -> None:
    objects = rendered(helm, TLS, "metrics.podMonitor.enabled=true")
    node = pods_of(objects)["StatefulSet/kv-skein"]["spec"]["containers"][0]
    assert [word for word in node["args"] if "http" in word] == ["--https-port=9122"]
    assert {"port": "https"} in objects["NetworkPolicy/kv-skein"]["spec"]["ingress"][2]["ports"]
    (endpoint,) = objects["PodMonitor/kv-skein"]["spec"]["podMetricsEndpoints"]
    assert node["readinessProbe"]["httpGet"]["port"] == endpoint["port"] == "http"
    for value in ("tls.enabled=false", "https.enabled=false"):
        assert "https" not in json.dumps(rendered(helm, TLS, value))


def test_a_scraper_can_verify_the_certificate(helm: Helm) -> None:
    objects = rendered(helm, CUSTOM)
    (endpoint,) = objects["PodMonitor/carts"]["spec"]["podMetricsEndpoints"]
    certificate = objects["Certificate/carts"]["spec"]
    assert endpoint["port"] == endpoint["scheme"] == "https"
    assert endpoint["tlsConfig"]["serverName"] in certificate["dnsNames"]
    assert endpoint["tlsConfig"]["ca"]["secret"] == {"name": certificate["secretName"], "key": "ca.crt"}


@pytest.mark.parametrize("values, options", [
    ("rollout.batchSize=null", ["--batch-size=1"]), ("rollout.batchSize=0,image.tag=0.5.0", ["--batch-size=0"]),
    ("rollout.batchSize=0,primaries=2000,replicasPerPrimary=0", ["--batch-size=0"])])
def test_the_batch_size_reaches_the_controller(helm: Helm, values: str, options: list[str]) -> None:
    containers = [pod["spec"]["containers"][0] for pod in pods_of(rendered(helm, values)).values()]
    (container,) = (one for one in containers if "roll" in one.get("args", ()))
    assert [word for word in container["args"] if word.startswith("--batch-size")] == options


def test_more_pods_than_can_form_a_cluster_are_refused(helm: Helm) -> None:
    assert "2050 pods, but at most 2048" in helm("template", "kv", str(CHART), "--set=primaries=1025").stderr
