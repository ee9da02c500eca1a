"""Queries on the objects that the chart renders."""

import json
import pathlib
import re
import shutil
import subprocess

import pytest

from conftest import Objects
from kubernetes import tools

JS = pathlib.Path(__file__).resolve().with_name("js")
MONITORING = ("metrics.podMonitor.enabled=true", "metrics.alerts.enabled=true", "metrics.dashboard.enabled=true")


def of(objects: Objects, kind: str) -> Objects:
    return [one for one in objects if one["kind"] == kind]


def passes(*words: str) -> str:
    """What a program says that has to find nothing wrong."""
    done = subprocess.run(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          check=False)
    assert done.returncode == 0, done.stdout
    return done.stdout


def queries(objects: Objects) -> list[str]:
    """Those of the dashboard, as Grafana would send them, and those of the alerts."""
    (dashboard,) = [one for one in of(objects, "ConfigMap") if one["metadata"]["name"].endswith("-dashboard")]
    panels = json.loads(next(iter(dashboard["data"].values())))["panels"]
    found = [target["expr"].replace("$__rate_interval", "5m") for panel in panels for target in panel["targets"]]
    (rules,) = of(objects, "PrometheusRule")
    return found + [rule["expr"] for rule in rules["spec"]["groups"][0]["rules"]]


def metric_names(objects: Objects) -> set[str]:
    """All that the dashboard and the alerts ask a node for."""
    return {name for text in queries(objects) for name in re.findall(r"\b((?:redis|skein)_\w+)\{", text)}


def schema_errors(objects: Objects) -> list[str]:
    if shutil.which("node") is None or not (JS / "node_modules" / "kubernetes-models").is_dir():
        pytest.skip(tools.MISSING % "kubernetes-models, or node, ")
    done = subprocess.run(["node", str(JS / "validate.mjs")], input=json.dumps(objects), text=True,
                          stdout=subprocess.PIPE, check=True)
    return list(json.loads(done.stdout))
