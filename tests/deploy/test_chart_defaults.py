"""The rendered chart uses the node's default commit mode, AOF and shared state, but not for a node of 0.5.0."""

import fnmatch
import pathlib
import shlex
import subprocess
from typing import Callable

import pytest

from chart_sources import released_chart
from conftest import Objects
from rendered_chart import of
from test_runner import releases

yaml = pytest.importorskip("yaml", reason="python3-yaml is not here: run ops/install deploy")

Helm = Callable[..., "subprocess.CompletedProcess[str]"]
Render = Callable[..., Objects]
NAMES = ("write-commit", "appendonly", "cluster-shared-state", "cluster-quorum-timeout")
OF_LAST_RELEASE = {"write-commit": "replica", "appendonly": "yes"}


def directives(objects: Objects, pods: Objects | None = None) -> dict[str, str]:
    """Those of NAMES that a node gets from the ConfigMap in `objects`, and the StatefulSet in `pods` or `objects`."""
    container = of(pods or objects, "StatefulSet")[0]["spec"]["template"]["spec"]["containers"][0]
    (folder,) = (mount["mountPath"] for mount in container["volumeMounts"] if mount["name"] == "config")
    files = {folder + "/" + name: text for name, text in of(objects, "ConfigMap")[0]["data"].items()}
    found = {}

    def read(path: str) -> None:
        for name, *words in filter(None, (shlex.split(line, comments=True) for line in files[path].splitlines())):
            for included in fnmatch.filter(files, words[0]) if name == "include" else ():
                read(included)
            found[name] = " ".join(words)

    read(container["args"][0])
    found.update(word.removeprefix("--").split("=", 1) for word in container["args"][1:])
    return {name: found[name] for name in NAMES if name in found}


def last_release(helm: Helm, folder: pathlib.Path, *values: str) -> Objects:
    done = helm("template", "kv", str(released_chart(folder, releases.LATEST)), *("--set=" + one for one in values))
    assert done.returncode == 0, done.stderr
    return [one for one in yaml.safe_load_all(done.stdout) if one]


@pytest.mark.parametrize("values, expected", [
    ([], {}),
    (["sharding=false", "witness.enabled=true"], {}),
    (["replicasPerPrimary=0"], {}),
    (["reload.enabled=false"], {}),
    (["nodeTimeout=30000"], {}),
    (["writeCommit=null", "sharedState=null"], {}),
    (["writeCommit=in-sync"], {}),
    (["quorumTimeout=900"], {"cluster-quorum-timeout": "900"}),
    (["quorumTimeout=0"], {"cluster-quorum-timeout": "5000"}),
    (["sharedState=false"], {"cluster-shared-state": "no"}),
    (["sharedState=true", "persistence.enabled=false"], {"cluster-shared-state": "yes"}),
    (["persistence.enabled=false", 'config.save=""'], {"cluster-shared-state": "no"}),
    (['config.save=""'], {"appendonly": "yes"}),
    (['config.save=""', "config.appendonly=false"], {"appendonly": "no"}),
    (["image.tag=0.5.0"], OF_LAST_RELEASE),
])
def test_the_chart_sets_only_what_the_values_ask_for(render: Render, values: list[str],
                                                     expected: dict[str, str]) -> None:
    assert directives(render(*values)) == {"write-commit": "in-sync"} | expected


@pytest.mark.parametrize("mode", ["memory", "disk", "replica", "quorum", "quorum-memory"])
def test_the_modes_of_the_last_release_keep_their_meaning(helm: Helm, render: Render, tmp_path: pathlib.Path,
                                                          mode: str) -> None:
    values = ("writeCommit=" + mode, "quorumTimeout=700")
    assert directives(render(*values)) == directives(last_release(helm, tmp_path, *values))


def test_a_pod_of_the_last_release_keeps_its_settings_if_it_restarts_during_the_upgrade(
        helm: Helm, render: Render, tmp_path: pathlib.Path) -> None:
    old = last_release(helm, tmp_path)
    assert directives(render(), pods=old) == directives(old) == OF_LAST_RELEASE


def test_an_updated_pod_can_restart_during_a_rollback(helm: Helm, render: Render, tmp_path: pathlib.Path) -> None:
    assert directives(last_release(helm, tmp_path), pods=render("writeCommit=replica")) == OF_LAST_RELEASE


@pytest.mark.parametrize("value, in_sync", [("writeCommit=", True), ("writeCommit=replica", False),
                                            ("image.tag=0.5.0", False)])
def test_the_check_knows_of_the_default_mode(render: Render, value: str, in_sync: bool) -> None:
    objects = render(value)
    arguments = {container["name"]: container.get("args", []) for one in of(objects, "Job")
                 for container in one["spec"]["template"]["spec"]["containers"]}
    assert ("--write-commit=in-sync" in arguments["new-image"]) is in_sync
