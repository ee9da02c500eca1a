"""What the alerts and the dashboard make of two clusters, failed scrapes and missing data, according to promtool."""

import json
import pathlib
import shutil
from typing import Any, Callable

import pytest

from conftest import HERE, ROOT, Objects
from rendered_chart import MONITORING, of, passes

yaml = pytest.importorskip("yaml", reason="python3-yaml is not here: run ops/install deploy")
pytestmark = pytest.mark.skipif(shutil.which("promtool") is None, reason="promtool is not here: run ops/install deploy")

PLAIN = ROOT / "deploy" / "monitoring"
NODE = '{job="skein",instance="a"}'


def check(folder: pathlib.Path, rules: pathlib.Path, series: dict[str, str], *expected: tuple[str, int, int]) -> None:
    """The series have one value a minute. Each expectation is an expression, a minute, and the value at that time."""
    test = {"interval": "1m", "input_series": [{"series": name, "values": values} for name, values in series.items()],
            "promql_expr_test": [{"expr": "sum(%s) or vector(-1)" % expression, "eval_time": "%dm" % minute,
                                  "exp_samples": [{"labels": "{}", "value": value}]}
                                 for expression, minute, value in expected]}
    (folder / "test.json").write_text(json.dumps({"rule_files": [str(rules)], "tests": [test]}))
    passes("promtool", "test", "rules", str(folder / "test.json"))


def faults() -> dict[str, str]:
    (test,) = (one for one in yaml.safe_load((HERE / "alerts_test.yaml").read_text())["tests"]
               if one["name"] == "a cluster that is not")
    return {one["series"]: one["values"] for one in test["input_series"] if "other" not in one["series"]}


def test_every_alert_names_its_cluster(render: Callable[..., Objects], tmp_path: pathlib.Path) -> None:
    def all_have(labels: str) -> tuple[str, int, int]:
        return "count(ALERTS{%s}) == bool count(ALERTS) > 0" % labels, 20, 1

    (tmp_path / "rules.json").write_text(json.dumps(of(render(*MONITORING), "PrometheusRule")[0]["spec"]))
    check(tmp_path, tmp_path / "rules.json", faults(),
          all_have('namespace="shop",release="kv",skein_cluster="kv-skein"'))
    plain = {name.replace('namespace="shop"', 'job="skein"').replace("pod=", "instance="): values
             for name, values in faults().items()}
    check(tmp_path, PLAIN / "alerts.yaml", plain, all_have('job="skein"'))


def test_a_full_volume_raises_only_the_alert_of_its_cluster(render: Callable[..., Objects],
                                                            tmp_path: pathlib.Path) -> None:
    """The name of one cluster can be a prefix of another's."""
    rules = of(render(*MONITORING, "zones={a,b}"), "PrometheusRule")[0]["spec"]
    (tmp_path / "rules.json").write_text(json.dumps(rules))
    series = {'kubelet_volume_stats_%s_bytes{namespace="shop",persistentvolumeclaim="data-%s"}' % (name, pod): values
              for name, values in (("available", "1x10"), ("capacity", "100x10"))
              for pod in ("kv-skein-a-0", "kv-skein-b-11", "kv-skein-jobs-0")}
    check(tmp_path, tmp_path / "rules.json", series, ('ALERTS{alertname="SkeinVolumeNearlyFull"}', 10, 2))


@pytest.mark.parametrize("alert, metric, values, firing", [
    ("SkeinWritesLost", "skein_lost_records_total", "7x49 stale 7x39", (0, 14)),
    ("SkeinWritesLost", "skein_lost_records_total", "0x29 7x4 stale 7x54", (30, 44)),
    ("SkeinWritesLost", "skein_lost_records_total", "0x9 stale _x28 5x50", (39, 53)),
    ("SkeinShardStopped", "skein_quorum_stopped", "0x9 1x9 stale 1x9 0x60", (11, 32)),
], ids=["later", "meanwhile", "after a long absence", "a lasting condition"])
def test_an_alert_fires_once_although_a_scrape_fails(tmp_path: pathlib.Path, alert: str, metric: str, values: str,
                                                     firing: tuple[int, int]) -> None:
    alerts = 'ALERTS{alertname="%s",alertstate="firing"}' % alert
    check(tmp_path, PLAIN / "alerts.yaml", {metric + NODE: values},
          *((alerts, minute, 1 if firing[0] <= minute <= firing[1] else -1) for minute in range(85)))


@pytest.mark.parametrize("number, fires", [(1, False), (2, True)])
def test_a_takeover_is_reported_by_a_pod_with_a_new_address(render: Callable[..., Objects], tmp_path: pathlib.Path,
                                                            number: int, fires: bool) -> None:
    (tmp_path / "rules.json").write_text(json.dumps(of(render(*MONITORING), "PrometheusRule")[0]["spec"]))
    series = next(name for name in faults() if name.startswith("skein_quorum_takeovers"))[:-1] + ',instance="%s"}'
    check(tmp_path, tmp_path / "rules.json", {series % "old": "1x29 stale", series % "new": "_x32 %dx40" % number},
          *(('ALERTS{alertname="SkeinTakeover"}', minute, 1 if fires and minute == 35 else -1)
            for minute in (25, 35, 60)))


def test_the_dashboard_does_not_show_a_dead_cluster_as_healthy(tmp_path: pathlib.Path) -> None:
    def color(panel: dict[str, Any], value: int) -> str:
        steps = panel["fieldConfig"]["defaults"]["thresholds"]["steps"]
        return str([step["color"] for step in steps if step["value"] is None or step["value"] <= value][-1])

    panels = [one for one in json.loads((PLAIN / "dashboard.json").read_text())["panels"] if one["type"] == "stat"]
    shown = {"Cluster serves": 0, "Nodes that answer": 0, "Keys": -1, "Slots without an owner": -1}  # -1: no data
    assert all(panel["targets"][0]["instant"] and not panel["targets"][0]["range"] for panel in panels)
    assert {color(panel, shown[panel["title"]]) for panel in panels} == {"red"}
    series = {name + NODE: "1x10 stale" for name in ("redis_up", "redis_cluster_state", "redis_cluster_slots_assigned")}
    check(tmp_path, PLAIN / "alerts.yaml", series,
          *((panel["targets"][0]["expr"].replace("$job", "skein"), 12, shown[panel["title"]]) for panel in panels))


@pytest.mark.parametrize("second_primary, serves", [("1x20", 1), ("1x10 0x10", 0), ("1x10 stale", 0)])
def test_the_cluster_serves_only_while_every_shard_does(tmp_path: pathlib.Path, second_primary: str,
                                                        serves: int) -> None:
    series = {}
    for node, role, slots, state in (("first", "master", 8192, "1x20"), ("second", "master", 8192, second_primary),
                                     ("replica", "slave", 0, "1x20"), ("witness", "master", 0, "1x20")):
        labels = 'job="skein",instance="%s"' % node
        series["skein_cluster_my_slots{%s}" % labels] = "%dx20" % slots
        series["redis_cluster_state{%s}" % labels] = state
        series["redis_cluster_size{%s}" % labels] = "2x20"
        series['redis_instance_info{%s,role="%s"}' % (labels, role)] = "1x20"
    panel = json.loads((PLAIN / "dashboard.json").read_text())["panels"][0]
    check(tmp_path, PLAIN / "alerts.yaml", series, (panel["targets"][0]["expr"].replace("$job", "skein"), 15, serves))


def test_grafana_cannot_choose_another_job() -> None:
    """It gives a query variable its first option if the saved value is no longer among them."""
    _, job = json.loads((PLAIN / "dashboard.json").read_text())["templating"]["list"]
    assert (job["name"], job["type"], job["query"]) == ("job", "textbox", "skein")
