"""An operator's tasks on an installed release of the chart."""

import dataclasses
import pathlib
import re
import shlex
from typing import Any

import certificates
import resp
from kubernetes.cluster import Object, wait_for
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


def ask_as(release: Release, user: str, password: str, pod: str, *words: str) -> Any:
    access = dataclasses.replace(release.access, user=user, password=password)
    return release.namespace.client.request("ask", host=release.host(pod), access=access, words=words)


def await_login(release: Release, password: str, accepted: bool = True, user: str = "default") -> None:
    def accepts(pod: str) -> bool:
        try:
            return bool(ask_as(release, user, password, pod, "PING") == "PONG")
        except resp.Error as error:
            assert "WRONGPASS" in str(error)
            return False

    pods = release.pods()
    wait_for("all nodes to %s the password" % ("accept" if accepted else "refuse"),
             lambda: all(accepts(pod) == accepted for pod in pods), 180)
