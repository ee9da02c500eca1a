"""promtool evaluates the alerts of the chart and of the packages on the metrics of real nodes with real faults."""

import contextlib
import json
import pathlib
import re
import shutil
import subprocess
import time
from typing import Callable, Iterator

import pytest

from conftest import ROOT, Objects
from rendered_chart import MONITORING, of
from support import harness, http_port, quorum
from support.tls_site import Site
from support.waits import poll_until

pytestmark = pytest.mark.skipif(shutil.which("promtool") is None, reason="promtool is missing: run ops/install deploy")
Nodes = list[harness.Node]
LABELS = {"chart": 'namespace="shop",app_kubernetes_io_instance="kv",app_kubernetes_io_name="skein",pod="kv-skein-%d"',
          "package": 'job="skein",instance="host%d"'}


def series(node: harness.Node, labels: str) -> Iterator[dict[str, str]]:
    """The node's metrics, as if they had lasted for 20 minutes. promtool's clock starts at 0."""
    text = "up 1\n" + http_port.get(node.directives["http_port"], "/metrics")[2] if node.is_running() else "up 0"
    for name, own, number in re.findall(r"(?m)^(\w+)(?:\{(.*)\})? (\S+)$", text):
        clock = name == "skein_clock_seconds"
        value = float(number) - (time.time() if clock or name.endswith("_timestamp_seconds") else 0)
        if not name.endswith("_bucket"):
            yield {"series": "%s{%s,%s}" % (name, labels, own), "values": "%f+%dx20" % (value, 60 * clock)}


def firing(nodes: Nodes, rules: pathlib.Path, labels: str) -> set[str]:
    """Such as "critical SkeinDoctorProblem shard-down". promtool prints the samples that it did not expect."""
    query = 'label_join(ALERTS{alertstate="firing"}, "all", " ", "severity", "alertname", "code")'
    test = {"interval": "1m", "promql_expr_test": [{"expr": query, "eval_time": "20m"}],
            "input_series": [one for number, node in enumerate(nodes) for one in series(node, labels % number)]}
    file = rules.with_name("test.json")
    file.write_text(json.dumps({"rule_files": [str(rules)], "tests": [test]}))
    done = subprocess.run(["promtool", "test", "rules", file], capture_output=True, text=True, check=False)
    found = {alert.strip() for alert in re.findall(r'all="(.*?)"', done.stdout + done.stderr)}
    assert found or done.returncode == 0, done.stdout + done.stderr
    return found


@pytest.fixture
def site(tmp_path: pathlib.Path) -> Site:
    made = Site(tmp_path / "site")
    for days in (30, 7, 1):
        made.issue(str(days), days)
    return made


@pytest.fixture
def nodes(node: pathlib.Path, site: Site, tmp_path: pathlib.Path) -> Iterator[Nodes]:
    ports = [harness.free_port() for _ in range(3)]
    with contextlib.ExitStack() as stack:
        made = [stack.enter_context(harness.Node(
            tmp_path / str(port), port, str(node), http_port=harness.free_port(), https_port=harness.free_port(),
            tls_cert_file=site.path("30.crt"), tls_key_file=site.path("30.key"), appendonly="yes",
            cluster_sharding="no", cluster_primaries=1, cluster_replicas=2, cluster_announce_machine="host%d" % port,
            write_commit="quorum", cluster_seeds=["127.0.0.1:%d" % (seed + 10000) for seed in ports]))
            for port in ports]
        quorum.await_state(made, "on")
        quorum.await_in_sync(*made)
        yield made


@pytest.mark.parametrize("source", LABELS)
def test_faults_raise_alerts(source: str, nodes: Nodes, site: Site, render: Callable[..., Objects],
                             tmp_path: pathlib.Path) -> None:
    rules = tmp_path / "rules.yaml"
    if source == "chart":
        rules.write_text(json.dumps(of(render(*MONITORING, "sharding=false"), "PrometheusRule")[0]["spec"]))
    else:
        shutil.copy(ROOT / "deploy/monitoring/alerts.yaml", rules)

    def expect(condition: Callable[[set[str]], bool]) -> None:
        poll_until(lambda: condition(firing(nodes, rules, LABELS[source])), 60,
                   lambda: firing(
                       nodes, rules, LABELS[source]), interval=0.5)

    expect(lambda alerts: not alerts)
    soon, imminent = "warning SkeinCertificateExpiresSoon", "critical SkeinCertificateExpiryImminent"
    for days, expected in (("7", {soon}), ("1", {soon, imminent}), ("30", set())):
        nodes[0].call("CONFIG", "SET", "tls-cert-file", site.path(days + ".crt"),
                      "tls-key-file", site.path(days + ".key"))
        expect(expected.__eq__)
    nodes[0].call("CONFIG", "SET", "maxmemory", "1gb")
    expect(lambda alerts: alerts == {"warning SkeinDoctorRisk unequal-setting"})

    nodes[0].kill()
    missing = "warning " + ("SkeinPodsMissing" if source == "chart" else "SkeinNodeDown")
    expect(lambda alerts: {missing, "warning SkeinDoctorRisk node-down"} <= alerts and "critical" not in str(alerts))
    nodes[1].kill()
    expect(lambda alerts: "critical SkeinDoctorProblem" in str(alerts) and "SkeinAllNodesDown" not in str(alerts))
    nodes[2].kill()
    expect(lambda alerts: alerts == {missing, "critical SkeinAllNodesDown"})
    assert "critical SkeinAllNodesDown" in firing([], rules, LABELS[source]), "without any target"


def test_a_frozen_member_does_not_fail_the_scrapes_of_the_others(nodes: Nodes) -> None:
    nodes[0].freeze()
    poll_until(lambda: (("code", "node-down"), ("severity", "risk")) in http_port.metrics(
        nodes[1].directives["http_port"]).get("skein_doctor_findings", {}), 60)


def test_the_limits_for_backups_reach_the_nodes(render: Callable[..., Objects]) -> None:
    values = (*MONITORING, "backup.schedule=@daily", "backup.claimName=b", "backup.follow=true", "backup.maxAgeHours=1")
    current = render(*values)
    for argument in ("--backup-max-age=3600", "--archive-max-lag=60"):
        assert argument in str(of(current, "StatefulSet"))
