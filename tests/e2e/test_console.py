"""The console, as people see it: a real cluster in a real browser."""

import base64
import http.client
import json
import os
import shutil
from typing import Any, Callable, Iterator

import pytest

import harness
import process
from conftest import skein_only
from test_groups import make_groups  # noqa: F401

# Selenium is imported where it is used: the default tier collects this file without having it installed.
pytestmark = [skein_only,
              pytest.mark.skipif(not shutil.which("chromium") or not shutil.which("chromedriver"),
                                 reason="Chromium is not installed: run ops/install full")]

PATIENCE = 30
WIDTHS = (390, 1280)
HOSTILE = "<img/src=x/onerror=document.title='owned'>"


@pytest.fixture(scope="session")
def chromium(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Any]:
    from selenium import webdriver
    from selenium.webdriver.chrome.service import Service

    options = webdriver.ChromeOptions()
    for argument in ("--headless=new", "--disable-gpu", "--disable-quic", "--no-first-run",
                     "--disable-background-networking", "--disable-component-update", "--disable-sync",
                     "--user-data-dir=%s" % tmp_path_factory.mktemp("chromium"),
                     *(["--no-sandbox"] if os.geteuid() == 0 else [])):
        options.add_argument(argument)
    options.binary_location = str(shutil.which("chromium"))
    options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
    driver = webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options)
    yield driver
    driver.quit()


@pytest.fixture
def make_node(make_node: Callable[..., harness.Node]) -> Callable[..., harness.Node]:
    """Every node has a console."""
    return lambda name=None, **directives: make_node(name, http_port=harness.free_port(), **directives)


class Page:
    """The console of one node, in a browser."""

    def __init__(self, driver: Any, node: harness.Node, login: str = "") -> None:
        self.driver = driver
        driver.get("about:blank")  # or another hash of the same page would only be a move in it
        driver.get_log("browser")
        driver.get("http://%s127.0.0.1:%d/" % (login, node.directives["http_port"]))

    def texts(self, selector: str) -> list[str]:
        """What is to be read in all elements of a kind."""
        return self.driver.execute_script(
            "return [...document.querySelectorAll(arguments[0])].map((element) => element.innerText)", selector)

    def text(self) -> str:
        return "\n".join(self.texts("body"))

    def await_that(self, condition: Callable[[], object]) -> None:
        from selenium.common.exceptions import StaleElementReferenceException

        def holds() -> object:
            try:
                return condition()
            except StaleElementReferenceException:  # drawn anew meanwhile
                return False

        assert process.wait_until(holds, PATIENCE), self.text()

    def row(self, node: harness.Node) -> str:
        """The line of a node in the table; empty: there is none."""
        return next((row for row in self.texts(".nodes .node") if ":%d" % node.port in row), "")

    def click(self, text: str) -> None:
        """On the first link with this text, where a person would click."""
        self.driver.find_element("link text", text).click()

    def complaints(self) -> list[str]:
        """What the browser has to say, such as of scripts that it refused."""
        return [entry["message"] for entry in self.driver.get_log("browser")]

    def resize(self, width: int) -> None:
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                                    {"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": False})

    def is_too_wide(self) -> bool:
        return self.driver.execute_script("return document.documentElement.scrollWidth > innerWidth")


def get(node: harness.Node, path: str, login: str = "") -> tuple[int, http.client.HTTPMessage, str]:
    connection = http.client.HTTPConnection("127.0.0.1", node.directives["http_port"], timeout=10)
    headers = {"Authorization": "Basic " + base64.b64encode(login.encode()).decode()} if login else {}
    try:
        connection.request("GET", path, headers=headers)
        response = connection.getresponse()
        return response.status, response.headers, response.read().decode()
    finally:
        connection.close()


def test_all_nodes_are_shown_and_a_failover_is_followed(make_groups: Callable[..., Any],  # noqa: F811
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
