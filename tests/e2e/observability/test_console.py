"""The console, as people see it: a real cluster in a real browser."""

import json
import re
from typing import Any, Callable

import pytest

from conftest import skein_only
from support import clusters, doctor, harness
from support.browser import NEEDS_CHROMIUM, PATIENCE, Page, get
from support.replicas import frozen
from support.stateful_set import Pods
from support.waits import poll_until

pytestmark = [skein_only, *NEEDS_CHROMIUM]

WIDTHS = (390, 1280)
HOSTILE = "<img/src=x/onerror=document.title='owned'>"


@pytest.fixture
def make_node(make_node: Callable[..., harness.Node]) -> Callable[..., harness.Node]:
    """Every node has a console."""
    return lambda name=None, **directives: make_node(name, http_port=harness.free_port(), **directives)


def test_all_nodes_are_shown_and_a_failover_is_followed(make_groups: Callable[..., Any],
                                                        chromium: Any) -> None:
    groups = make_groups((1, 0, 0))
    (first, (successor,)), (second, _), (third, _) = groups
    page = Page(chromium, second)
    nodes = [first, successor, second, third]
    page.await_that(lambda: all("3 of 3" in page.row(node) for node in nodes))
    assert "replica" in page.row(successor) and "primary" in page.row(first)
    page.await_that(lambda: page.texts(".health") == ["The cluster is available, with 1 risk"])
    assert page.texts(".problems li")[0].startswith("No working replica for ")

    key = next(key for key in map(str, range(100)) if harness.owner([first, second, third], key) is third)
    third.call("SET", key, "value")
    page.await_that(lambda: page.texts("[data-key=Keys] b") == ["1"])

    first.kill()
    page.await_that(lambda: "failed" in page.row(first) and "primary" in page.row(successor))
    page.await_that(lambda: page.texts(".problems .what")[0] == "Node 127.0.0.1:%d is unreachable" % first.port)
    page.await_that(lambda: page.texts(".health") == ["The cluster is available, with 2 risks"])
    assert any("fail" in text for text in page.texts(".log .kind"))

    page.click("127.0.0.1:%d" % successor.port)
    page.await_that(lambda: page.texts("h1") == ["127.0.0.1:%d" % successor.port])
    page.await_that(lambda: "takes the place of 127.0.0.1:%d" % first.port in page.text())  # as it saw it itself
    page.driver.back()
    page.await_that(lambda: page.row(successor))
    assert page.complaints() == []


def test_texts_of_users_are_texts(make_node: Callable[..., harness.Node], chromium: Any) -> None:
    node = make_node(cluster_bootstrap="yes", slowlog_log_slower_than=0,
                     cluster_announce_human_nodename="<b>one").start()
    with node.client() as client:
        client.call("CLIENT", "SETNAME", HOSTILE)
        client.call("SET", HOSTILE + "\xff\n", "</script><script>document.title='owned'</script>")
    page = Page(chromium, node)
    page.await_that(lambda: any(HOSTILE in text for text in page.texts(".slow code")))
    assert any(HOSTILE in text for text in page.texts(".slow small"))
    assert "<b>one" in page.texts(".is-node a")
    page.click("<b>one")
    page.await_that(lambda: page.texts("h1") == ["<b>one"] and
                    any("</script><script>" in text for text in page.texts(".slow code")))
    assert page.driver.title == "Skein"
    assert page.texts("main img, main script, main b b") == [] and page.complaints() == []


def test_the_password_is_asked_for(make_node: Callable[..., harness.Node], chromium: Any) -> None:
    node = make_node(cluster_enabled="no", requirepass="se:cret").launch()
    poll_until(lambda: answers(node), PATIENCE)
    for path in ("/cluster.json", "/history.json", "/history/0.json", "/nodes/%s.json" % ("0" * 40)):
        for login in ("", "default:wrong", "default:", "admin:se:cret"):
            status, headers, body = get(node, path, login)
            assert status == 401 and headers["WWW-Authenticate"].startswith("Basic "), (path, login)
            assert "skein_version" not in body and "nodes" not in body
    assert get(node, "/cluster.json", ":se:cret")[0] == get(node, "/")[0] == 200
    assert get(node, "/livez")[0] == get(node, "/metrics")[0] == 200
    page = Page(chromium, node, "default:wrong")
    page.await_that(lambda: page.texts(".login .trouble") == ["The user name or the password is wrong or missing."])
    page.log_in(":se:cret")
    page.await_that(lambda: "this node" in page.row(node))


def answers(node: harness.Node) -> bool:
    try:
        return get(node, "/readyz")[0] == 200
    except OSError:
        return False


def test_the_page_takes_nothing_from_elsewhere(make_node: Callable[..., harness.Node]) -> None:
    node = make_node(cluster_bootstrap="yes").start()
    for path in ("/", "/console.css", "/cluster.json"):
        status, headers, _ = get(node, path)
        assert status == 200 and headers["Cache-Control"] == "no-store"
        assert headers["Content-Security-Policy"].startswith("default-src 'none'; script-src 'self'; style-src 'self'")
        assert "frame-ancestors 'none'" in headers["Content-Security-Policy"]
        assert headers["X-Content-Type-Options"] == "nosniff" and headers["Access-Control-Allow-Origin"] is None
    told = json.loads(get(node, "/cluster.json")[2])
    assert [one["id"] for one in told["nodes"]] == [told["self"]] == [node.node_id()]
    assert told["nodes"][0]["slots"] == [0, harness.SLOTS - 1] and told["nodes"][0]["says"]["keys"] == 0
    assert get(node, "/nodes/%s.json" % ("0" * 40))[0] == get(node, "/none.js")[0] == 404


def test_it_is_read_on_a_phone_and_on_a_desk(make_cluster: Callable[..., list[harness.Node]], chromium: Any) -> None:
    nodes = make_cluster(3)
    page = Page(chromium, nodes[0])
    try:
        for width in WIDTHS:
            page.resize(width)
            page.driver.execute_script("location.hash = '#/'")
            page.await_that(lambda: all("2 of 2" in page.row(node) for node in nodes))
            assert not page.is_too_wide()
            page.click("127.0.0.1:%d" % nodes[1].port)
            page.await_that(lambda: "Hit rate" in page.text())
            assert not page.is_too_wide()
            for tab, text in ("Keys", "on this page"), ("Memory", "scan has ended"), ("Clients", " of 3 nodes."):
                page.click(tab)
                page.await_that(lambda: text in page.text())
                assert not page.is_too_wide()
    finally:
        page.driver.execute_cdp_cmd("Emulation.clearDeviceMetricsOverride", {})


def test_a_lost_zone_is_one_finding(make_node: Callable[..., harness.Node], chromium: Any) -> None:
    pods = Pods(make_node, zones="aabbcc", write_commit="quorum", storage_shards=1)
    observer, lost = pods.nodes[0], pods.nodes[4:]
    doctor.await_findings(observer, "", 0)
    for node in (*lost, observer):
        node.kill()
    page = Page(chromium, observer.start())
    page.await_that(lambda: page.texts(".problems .warn .what") == page.texts(".problems .what")
                    == ["Zone c is unreachable: pod-4 and pod-5"])
    assert page.row(lost[0]).startswith("pod-4\n127.0.0.1:%d · c" % lost[0].port)

    page.await_that(lambda: page.texts(".consequence[data-key^=node-down]"))  # This takes a node timeout.
    assert "CLUSTER FORGET" not in page.text()
    page.find(".consequence[data-key^=node-down] .severity").click()
    page.find("button[value='by zone']").click()
    assert [text.split(",")[0] for text in page.texts(".nodes .name")] == ["a 2 nodes", "b 2 nodes", "c 2 nodes"]
    assert "CLUSTER FORGET" in page.text(), "the fix stays open when the page is redrawn"
    try:
        for width in WIDTHS:
            page.resize(width)
            assert not page.is_too_wide()
    finally:
        page.driver.execute_cdp_cmd("Emulation.clearDeviceMetricsOverride", {})
    assert page.complaints() == []


def test_charts_show_the_time_before_the_page_was_opened(make_cluster: Callable[..., list[harness.Node]],
                                                         chromium: Any) -> None:
    lost, observer, _ = make_cluster(3)
    lost_id = lost.node_id()
    doctor.write_keys(lost, 77)
    poll_until(lambda: '"keys":77' in get(observer, "/history.json")[2], PATIENCE, interval=0.2)
    lost.kill()
    page = Page(chromium, observer)
    page.await_that(lambda: page.texts("[data-key=Keys] :is(b, .peak)") == ["0", "peak 77"])
    page.await_that(lambda: any(" fail: " in text for text in page.texts(".mark title")))
    page.driver.execute_script("location.hash = '#/nodes/%s'" % lost_id)
    page.await_that(lambda: page.texts("[data-key=Keys] :is(b, .peak)") == ["–", "peak 77"])


def test_a_chart_covers_its_range_and_leaves_gaps(make_node: Callable[..., harness.Node], chromium: Any) -> None:
    page = Page(chromium, make_node(cluster_bootstrap="yes").start())
    page.await_that(lambda: page.texts("[name=range][aria-pressed=true]") == ["1 hour"])
    # Two hours of samples, without an answer from minute 80 to minute 90. The result is in minutes.
    assert page.driver.execute_script("""
        const { load, record, series } = await import("./history.js");
        load([...Array(720).keys()].map((i) =>
          ({ unix_ms: i * 10000, interval_ms: 10000, total: i > 480 && i < 540 ? {} : { keys: i } })));
        record({ unix_ms: 7200000, nodes: [] }, 1000);
        return ["1 day", "1 hour", "5 minutes"].map((range) => series(range, "keys").runs.map((run) =>
          [run[0], run.at(-1)].map(({ at }) => Math.round(at / 60000))));
    """) == [[[0, 80], [90, 120]], [[60, 80], [90, 120]], [[115, 120]]]


def test_the_peak_is_the_highest_sample_not_an_average(make_node: Callable[..., harness.Node], chromium: Any) -> None:
    page = Page(chromium, make_node(cluster_bootstrap="yes").start())
    page.await_that(lambda: page.texts("[name=range][aria-pressed=true]") == ["1 hour"])
    assert page.driver.execute_script("""
        const { load, record, series } = await import("./history.js"), { chart } = await import("./charts.js");
        load([80, 0].map((keys, i) => ({ unix_ms: i * 10000, interval_ms: 10000, total: { keys } })));
        record({ unix_ms: 3600000, nodes: [] }, 1000);
        return chart(series("1 hour", "keys"), [], String).querySelector(".peak").textContent;
    """) == "peak 80"


@pytest.mark.parametrize("directives", [{"cluster_sharding": "no", "cluster_bootstrap": "yes"},
                                        {"cluster_enabled": "no"}], ids=["unsharded", "standalone"])
def test_only_a_sharded_cluster_has_slots(make_node: Callable[..., harness.Node], chromium: Any,
                                          directives: dict[str, str]) -> None:
    node = make_node(**directives).start()
    page = Page(chromium, node)
    page.await_that(lambda: "primary" in page.row(node))
    assert page.texts(".slots") == [] and "Slots" not in page.text() and "16,384" not in page.text()
    page.find(".is-node a").click()
    page.await_that(lambda: "Hit rate" in page.text())
    assert page.texts(".slots") == [] and page.complaints() == []


def test_the_timeline_shows_a_failover_and_is_filtered(make_node: Callable[..., harness.Node], chromium: Any) -> None:
    pods = Pods(make_node)
    primary, replica = pods.shard()
    clusters.await_voters(pods.nodes)
    page = Page(chromium, next(node for node in pods.nodes if node not in (primary, replica)))
    primary.kill()
    page.await_that(lambda: "failover" in page.texts(".timeline .kind"))
    assert any(" failover: " in text for text in page.texts(".mark title"))
    page.find("button[value=warnings]").click()
    assert page.texts(".timeline .warning") and not page.texts(".timeline .info")
    page.find("button[value=all]").click()
    assert page.texts(".timeline .info")

    name = replica.directives["cluster_announce_human_nodename"]
    page.find("[name=filter]").send_keys("FAILOVER " + name)
    (row,) = page.texts(".timeline li")
    assert re.fullmatch(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\nfailover\n%s\n.+\n[\d.]+ m?s" % name, row)

    primary.start()
    page.await_that(lambda: page.texts(".problems") == [])
    page.driver.switch_to.active_element.send_keys("x")  # the filter has kept the focus
    assert "No event matches the filter." in page.text() and page.complaints() == []


def test_a_silent_node_is_not_shown_as_healthy(make_node: Callable[..., harness.Node], chromium: Any) -> None:
    node = make_node(cluster_enabled="no").start()
    page = Page(chromium, node)
    page.await_that(lambda: page.texts(".health") == ["The cluster is healthy"])
    page.driver.execute_script("""new MutationObserver(() => {
        window.firstWarning ??= document.querySelector(".lost .from")?.textContent;
    }).observe(document.querySelector("#top"), { attributes: true });""")
    with frozen(node):
        page.await_that(lambda: "No response" in page.text())
        assert page.texts(".health") == ["The cluster's state is unknown"] and page.driver.title == "? Skein"
        page.await_that(lambda: page.texts(".from")[0].endswith(": the request timed out"))
        assert page.driver.execute_script("return firstWarning").endswith(": the node has yet to answer")
        page.find(".is-node a").click()
        page.await_that(lambda: "Hit rate" in page.text())
        assert "No events." not in page.text()
    page.await_that(lambda: page.texts(".health") == ["The cluster is healthy"])


def test_an_open_page_says_why_it_is_refused(make_node: Callable[..., harness.Node], chromium: Any) -> None:
    node = make_node(cluster_enabled="no", http_plain_logins="no").start()
    page = Page(chromium, node)
    page.await_that(lambda: page.row(node))
    node.call("ACL", "SETUSER", "default", "-info")
    page.await_that(lambda: "No response" in page.text())
    assert page.texts(".from")[0].endswith("set https-port to use the console")


def test_a_selection_survives_new_slow_commands(make_node: Callable[..., harness.Node], chromium: Any) -> None:
    node = make_node(cluster_enabled="no", slowlog_log_slower_than=0).start()
    node.call("EVAL", "for i = 1, 3 do redis.call('GET', 'same') end", 0)
    page = Page(chromium, node)
    page.await_that(lambda: page.row(node))
    page.find(".is-node a").click()
    page.await_that(lambda: page.texts("h1") and page.texts(".slow code").count("GET same") == 3)
    page.driver.execute_script("""
        const same = [...document.querySelectorAll(".slow code")].filter((code) => code.textContent === "GET same");
        getSelection().setBaseAndExtent(same[0], 0, same[2], 1);
    """)
    node.call("GET", "later")
    page.await_that(lambda: "GET later" in page.texts(".slow code"))
    assert page.driver.execute_script("return String(getSelection())").count("GET same") == 3


def test_slow_commands_of_one_second_are_newest_first(make_node: Callable[..., harness.Node]) -> None:
    node = make_node(cluster_enabled="no", slowlog_log_slower_than=0).start()
    node.call("EVAL", "for i = 1, 2 do redis.call('GET', i) end", 0)

    def shown() -> list[str]:
        return [one["text"] for one in json.loads(get(node, "/cluster.json")[2])["slow"] if one["text"][:3] == "GET"]

    poll_until(lambda: len(shown()) == 2, PATIENCE)
    assert shown() == ["GET 2", "GET 1"]


@pytest.mark.slow
def test_a_total_outage_is_shown_as_one(make_node: Callable[..., harness.Node], chromium: Any) -> None:
    pods = Pods(make_node, primaries=2, write_commit="quorum", storage_shards=1)
    _, survivor = pods.shard()
    dead = [node for node in pods.nodes if node is not survivor]
    page = Page(chromium, survivor)
    page.await_that(lambda: all("in sync" in page.row(node) for node in dead))
    for node in dead:
        node.freeze()
    for node in dead:
        node.kill()
    page.await_that(lambda: page.texts(".health") == ["The cluster is down"] and "1 of 4 up" in page.text())
    assert "0 of 16,384 are served" in page.text() and "reaches 0 of 3 other nodes" in page.text()
    assert page.texts(".slots path.lost") and not page.texts(".slots path:not(.lost)")
    assert not any("in sync" in page.row(node) for node in dead)
    names = [node.directives["cluster_announce_human_nodename"] for node in dead]
    page.await_that(lambda: all(name in " ".join(page.texts(".timeline .warning .text")) for name in names))


def test_a_node_outside_its_cluster_reports_no_outage(make_node: Callable[..., harness.Node], chromium: Any) -> None:
    page = Page(chromium, make_node().start())
    page.await_that(lambda: page.texts(".health") == ["This node has not joined a cluster yet"])


@pytest.mark.slow
def test_latency_errors_and_disk_space(make_node: Callable[..., harness.Node], chromium: Any) -> None:
    node = make_node(cluster_bootstrap="yes", appendonly="yes", maxmemory=1).start()
    node.await_state("ok")
    page = Page(chromium, node)
    with node.client() as client:
        def await_under_load(condition: Callable[[], object]) -> None:
            page.await_that(lambda: client.pipeline([("SET", "a", 1), ("GET", "a")] * 20) and condition())

        def commands_are_shown() -> bool:
            rows = {row[0]: row for row in page.table("Commands")}
            return ({"GET", "SET"} <= set(rows) and rows["SET"][2] != "–" and rows["GET"][4].endswith("s")
                    and "OOM" in page.texts("[data-key=Errors] code"))

        await_under_load(lambda: page.texts(".health") == ["Clients are getting errors"])
        await_under_load(lambda: page.texts("[data-key^='Execution time'] b")[0].endswith("s"))
        page.await_that(lambda: page.texts("[data-key^='Least free'] b")[0].endswith("iB"))
        assert "Last backup: none recorded" in page.text()
        page.find(".is-node a").click()
        await_under_load(commands_are_shown)
        page.click("Commands")
        await_under_load(lambda: not page.texts("h1") and commands_are_shown())


# Turns the status of one node into that of 500 shards, of which one has failed.
THOUSAND_NODES = """
    const status = await (await fetch(location.origin + "/cluster.json")).json(), [real] = status.nodes;
    const id = (i) => i.toString(16).padStart(40, "0"), start = (shard) => Math.floor(shard * 16384 / 500);
    status.nodes = Array.from({ length: 1000 }, (_, i) => {
      const shard = i >> 1, primary = i % 2 === 0, up = shard !== 400;
      return { ...real, id: id(i), shard: id(shard), name: `node-${i}`, port: 7000 + i, is_primary: primary,
        primary: primary ? "" : id(i - 1), state: up ? "ok" : "failed", linked: up,
        slots: primary ? [start(shard), start(shard + 1) - 1] : [],
        slot_count: primary ? start(shard + 1) - start(shard) : 0,
        says: { ...real.says, cluster_ok: true, members: 1000, linked: 997, p99_us: i === 613 ? 9000 : 20 } };
    });
    Object.assign(status, { self: id(0), ok: true, backup: { age_seconds: 180000, overdue: true },
      archive: { age_seconds: 4, overdue: false } });
    const original = fetch;
    window.fetch = async (url, options) => url.pathname === "/cluster.json"
      ? Response.json({ ...status, unix_ms: Date.now() }) : original(url, options);
"""


def test_a_thousand_nodes_are_paged_with_the_trouble_first(make_node: Callable[..., harness.Node],
                                                           chromium: Any) -> None:
    page = Page(chromium, make_node(cluster_bootstrap="yes").start())
    page.await_that(lambda: "16,384 of 16,384 are served" in page.text())
    page.driver.execute_script(THOUSAND_NODES)
    page.await_that(lambda: page.texts(".health") == ["Some keys are unavailable: 32 of 16,384 slots"])
    assert page.texts(".is-node a")[:3] == ["node-800", "node-801", "node-0"] and len(page.texts(".node")) == 24
    assert page.texts(".legend li") == ["node-800 32 unavailable"]
    assert page.texts(".backups b") == ["2 days ago (overdue)", "4 s behind"]
    page.press("Next")
    assert page.texts(".is-node a")[0] == "node-22"
    page.choose("nodeOrder", "highest p99")
    assert page.texts(".is-node a")[0] == "node-613"
    page.enter("nodeFilter", "node-999")
    assert page.texts(".is-node a") == ["node-999"] and page.complaints() == []
