"""The console in Chromium."""

import base64
import http.client
import os
import shutil
from typing import Any, Callable, Iterator

import pytest

from support import harness
from support.waits import poll_until

PATIENCE = 30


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
