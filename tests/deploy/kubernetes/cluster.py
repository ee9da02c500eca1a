"""A Kubernetes cluster, reached only through the kubeconfig that is named here."""

import json
import os
import pathlib
import subprocess
import time
from typing import Any, Callable, Sequence, TypeVar

import pytest

import resp
from kubernetes import tools

Object = dict[str, Any]
T = TypeVar("T")
ZONE_LABEL = "topology.kubernetes.io/zone"


class Failed(Exception):
    """A program has exited with an error. The text includes its output."""


def wait_for(what: str, condition: Callable[[], T], timeout: float = 120, interval: float = 0.5) -> T:
    """Returns the first true result. Error replies, connection errors and failed assertions count as false."""
    deadline = time.monotonic() + timeout
    while True:
        try:
            if result := condition():
                return result
            last = repr(result)
        except (resp.Error, ConnectionError, AssertionError) as error:
            last = "%s: %s" % (type(error).__name__, error)
        if time.monotonic() > deadline:
            pytest.fail("waited %d s for %s; the last result was %s" % (timeout, what, last))
        time.sleep(interval)


def image_values(image: str) -> list[str]:
    """The chart values that select REPOSITORY:TAG."""
    repository, _, tag = image.rpartition(":")
    return ["image.repository=" + repository, "image.tag=" + tag]


class Cluster:
    def __init__(self, kubeconfig: pathlib.Path, image: str, client_image: str) -> None:
        self.kubeconfig, self.image, self.client_image = kubeconfig, image, client_image
        self.prefix: list[str] = []  # runs a program where the API server can be reached
        self.values_files = [pathlib.Path(__file__).with_name("values.yaml")]

    def command(self, tool: str) -> list[str]:
        """The first words of a helm or kubectl command."""
        return [tools.find(tool) or pytest.skip(tools.MISSING % tool), "--kubeconfig=%s" % self.kubeconfig]

    def start(self, words: Sequence[Any], **options: Any) -> "subprocess.Popen[str]":
        """Variables such as HELM_KUBEAPISERVER would override the kubeconfig, and are not passed on."""
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("HELM_", "KUBE"))}
        return subprocess.Popen([*self.prefix, *map(str, words)], text=True, **options,
                                env=environment | {"KUBECONFIG": str(self.kubeconfig)})

    def run(self, *words: Any, stdin: str = "", timeout: float = 600) -> str:
        """Returns the standard output, or raises Failed."""
        with self.start(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as program:
            try:
                output, errors = program.communicate(stdin, timeout)
            finally:
                program.kill()
        if program.returncode != 0:
            raise Failed("%s: exit code %d\n%s%s" % (" ".join(map(str, words)), program.returncode, output, errors))
        return output

    def kubectl(self, *words: Any, stdin: str = "") -> str:
        return self.run(*self.command("kubectl"), *words, stdin=stdin)

    def prepare(self) -> None:
        """Called before each namespace is created."""

    def zones(self) -> list[str]:
        """The names of three zones. Skips the test if there are fewer."""
        nodes = json.loads(self.kubectl("get", "nodes", "--output=json"))["items"]
        zones = sorted({node["metadata"]["labels"].get(ZONE_LABEL, "") for node in nodes} - {""})
        if len(zones) < 3:
            pytest.skip("needs nodes in three zones (label %s); the cluster has %d" % (ZONE_LABEL, len(zones)))
        return zones[:3]
