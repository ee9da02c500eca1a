"""The console in Chromium."""

import base64
import contextlib
import http.client
import json
from typing import Any, Callable, Iterator

import pytest

import resp
from local_cluster import chromium as headless
from support import harness
from support.waits import poll_until

PATIENCE = 30
NEEDS_CHROMIUM = [pytest.mark.extras,
                  pytest.mark.skipif(not headless.is_installed(),
                                     reason="Chromium is not installed: run ops/install full")]
# The arguments of ACL SETUSER for a user who may open the console, and nothing else.
VIEWER = ("viewer", "on", ">pw", "+info", "+cluster|nodes")


@pytest.fixture(scope="session")
def chromium(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Any]:
    with headless.start(tmp_path_factory.mktemp("chromium")) as driver:
        yield driver


class Page:
    """The console of one node, in a browser."""

    def __init__(self, driver: Any, node: harness.Node, login: str = "", view: str = "", https: bool = False) -> None:
        self.driver = driver
        driver.get("about:blank")  # or another hash of the same page would only be a move in it
        driver.get_log("browser")
        # The browser does not know the authority that a test has made.
        driver.execute_cdp_cmd("Security.setIgnoreCertificateErrors", {"ignore": https})
        scheme = "https" if https else "http"
        driver.get("%s://127.0.0.1:%d/#/%s" % (scheme, node.directives[scheme + "_port"], view))
        if login:
            self.log_in(login)

    def log_in(self, login: str) -> None:
        """Submits the login form with USER:PASSWORD."""
        self.await_that(lambda: self.texts(".login"))
        user, _, password = login.partition(":")
        self.find("#user").send_keys(user)
        self.find("#password").send_keys(password + "\n")

    def texts(self, selector: str) -> list[str]:
        """What is to be read in all elements of a kind."""
        return self.driver.execute_script(
            "return [...document.querySelectorAll(arguments[0])].map((e) => e.innerText ?? e.textContent)", selector)

    def find(self, selector: str) -> Any:
        return self.driver.find_element("css selector", selector)

    def text(self) -> str:
        return "\n".join(self.texts("body"))

    def await_that(self, condition: Callable[[], object]) -> None:
        from selenium.common.exceptions import StaleElementReferenceException

        def holds() -> object:
            try:
                return condition()
            except StaleElementReferenceException:  # drawn anew meanwhile
                return False

        poll_until(holds, PATIENCE, self.text)

    def row(self, node: harness.Node) -> str:
        """The line of a node in the table; empty: there is none."""
        return next((row for row in self.texts(".nodes .node") if ":%d" % node.port in row), "")

    def click(self, text: str) -> None:
        """On the first link with this text, where a person would click."""
        self.driver.find_element("link text", text).click()

    def can_press(self, label: str) -> bool:
        return label in self.texts("button:enabled")

    def press(self, label: str) -> None:
        """Waits for an enabled button with this label, and presses it before the page can be redrawn."""
        self.await_that(lambda: self.driver.execute_script("""
            const button = [...document.querySelectorAll("button:enabled")].find((e) => e.textContent === arguments[0]);
            button?.click();
            return !!button;""", label))

    def enter(self, name: str, text: str) -> None:
        from selenium.webdriver import Keys

        # After clear(), the field would have no focus, and the next drawing would restore its text.
        self.find("[name=%s]" % name).send_keys(Keys.CONTROL, "a", Keys.NULL, Keys.BACKSPACE, text + "\n")

    def choose(self, name: str, label: str) -> None:
        self.driver.find_element("xpath", "//select[@name='%s']/option[.='%s']" % (name, label)).click()

    def table(self, section: str) -> list[list[str]]:
        return self.driver.execute_script(
            "return [...document.querySelectorAll(arguments[0])].map((tr) => [...tr.cells].map((e) => e.textContent))",
            "section[data-key='%s'] tbody tr" % section)

    def complaints(self) -> list[str]:
        """What the browser has to say, such as of scripts that it refused."""
        return [entry["message"] for entry in self.driver.get_log("browser")]

    def resize(self, width: int) -> None:
        headless.resize(self.driver, width)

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


def decoded(reply: Any) -> Any:
    if isinstance(reply, list):
        return [decoded(one) for one in reply]
    return base64.b64decode(reply) if isinstance(reply, str) else reply


def own_id(node: harness.Node, login: str = "") -> str:
    return json.loads(get(node, "/cluster.json", login)[2])["self"]


def query(node: harness.Node, *commands: tuple, target: str = "", login: str = "", options: str = "",
          headers: dict[str, str] | None = None) -> tuple[int, Any]:
    """Returns the status, and the replies or else the message."""
    headers = {"Content-Type": "application/x-resp", **(headers or {})}
    if login:
        headers["Authorization"] = "Basic " + base64.b64encode(login.encode()).decode()
    path = "/query?node=%s%s" % (target or own_id(node, login), options)
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.directives["http_port"], PATIENCE)) as link:
        link.request("POST", path, b"".join(resp.encode(*command) for command in commands), headers)
        response = link.getresponse()
        body = response.read().decode()
    return response.status, decoded(json.loads(body)) if response.status == 200 else body
