"""An operator's tasks on an installed release of the chart."""

import pathlib
import re
import shlex

import certificates
from kubernetes.cluster import Object
from kubernetes.namespace import Namespace
from kubernetes.release import Release


def back_up(release: Release, job: str) -> str:
    """Returns the log."""
    release.namespace.kubectl("create", "job", "--from=cronjob/kv-skein-backup", job)
    release.namespace.kubectl("wait", "--for=condition=Complete", "--timeout=180s", "job/" + job)
    return release.namespace.kubectl("logs", "job/" + job)


def run_commands(release: Release, text: str) -> None:
    """Runs the kubectl commands of a message as a user would, except port-forward, which does not end."""
    cluster = release.namespace.cluster
    kubectl = shlex.join(cluster.command("kubectl"))
    commands = re.findall(r"^  (kubectl (?!.* port-forward ).*)", text, re.MULTILINE)
    assert commands, text
    for command in commands:
        cluster.run("bash", "-euo", "pipefail", "-c", command.replace("kubectl ", kubectl + " "))


def use_certificate(release: Release, folder: pathlib.Path, serial: int) -> None:
    """Puts a certificate of a new authority into the Secret kv-tls."""
    certificates.authority(folder)
    names = ["*.kv-skein-nodes.%s.svc.cluster.local" % release.namespace.name, "kv-skein"]
    release.namespace.apply(certificates.secret(folder, "kv-tls", serial, names))
    release.access.authority = (folder / "ca.crt").read_text()


def claim_backups(namespace: Namespace, volume: str = "") -> None:
    spec: Object = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    namespace.apply({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups"},
                     "spec": spec | ({"volumeName": volume} if volume else {})})


def endpoints(release: Release, suffix: str = "") -> list[str]:
    slices = release.namespace.list("endpointslices", "kubernetes.io/service-name=" + release.service + suffix)
    return [endpoint["targetRef"]["name"] for one in slices.values() for endpoint in one["endpoints"] or ()]
