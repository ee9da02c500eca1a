"""The console, as people see it: a real cluster in a real browser."""

import json
import shutil
from typing import Any, Callable

import pytest

import process
from conftest import skein_only
from support import harness
from support.browser import PATIENCE, Page, get

# Selenium is imported where it is used: the default tier collects this file without having it installed.
pytestmark = [skein_only,
              pytest.mark.skipif(not shutil.which("chromium") or not shutil.which("chromedriver"),
                                 reason="Chromium is not installed: run ops/install full")]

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
    page.await_that(lambda: page.texts(".health") == ["The cluster is available, with 1 problem"])
    assert page.texts(".problems li")[0].startswith("No working replica for ")

    key = next(key for key in map(str, range(100)) if harness.owner([first, second, third], key) is third)
    third.call("SET", key, "value")
    page.await_that(lambda: page.texts(".figures b")[1] == "1")

    first.kill()
    page.await_that(lambda: "failed" in page.row(first) and "primary" in page.row(successor))
    page.await_that(lambda: page.texts(".problems .what")[0] == "127.0.0.1:%d has failed" % first.port)
    assert "CLUSTER FORGET" in page.texts(".problems code")[0] and "May lose: " in page.texts(".problems li")[0]
    page.await_that(lambda: page.texts(".health") == ["The cluster is available, with 2 problems"])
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
    assert process.wait_until(lambda: answers(node), PATIENCE)
    for path in ("/", "/main.js", "/cluster.json", "/nodes/%s.json" % ("0" * 40)):
        for login in ("", "default:wrong", "default:", "admin:se:cret"):
            status, headers, body = get(node, path, login)
            assert status == 401 and headers["WWW-Authenticate"].startswith("Basic "), (path, login)
            assert "skein_version" not in body and "nodes" not in body
    assert get(node, "/", ":se:cret")[0] == 200
    assert get(node, "/livez")[0] == get(node, "/metrics")[0] == 200
    page = Page(chromium, node, "default:se%3Acret@")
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
    finally:
        page.driver.execute_cdp_cmd("Emulation.clearDeviceMetricsOverride", {})
