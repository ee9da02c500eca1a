"""Takes screenshots of the console of a temporary six-node cluster under load: healthy, degraded and down."""

import argparse
import contextlib
import json
import math
import os
import pathlib
import random
import secrets
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from typing import Any

import launcher
import ports
import resp
from local_cluster import chromium, cluster, up
from toolchain import bazel

PUBLISHED = ("console", "console-keys", "console-down")
WIDTH = 1280
PATIENCE = 120


def make_nodes(binary: str, folder: pathlib.Path) -> list[launcher.Server]:
    numbers = [ports.reserve() for _ in range(6)]
    common = {"cluster_enabled": "yes", "cluster_primaries": 3, "cluster_replicas": 1, "appendonly": "yes",
              "write_commit": "quorum", "cluster_secret": secrets.token_hex(), "cluster_node_timeout": 3000,
              "cluster_seeds": ["127.0.0.1:%d" % (port + cluster.BUS_OFFSET) for port in numbers]}
    return [launcher.Server(binary, folder / str(i), port, http_port=ports.reserve(), proxy_port=ports.reserve(),
                            cluster_announce_human_nodename="skein-%d" % i, cluster_announce_machine="host-%d" % i,
                            availability_zone="eu-1" + "abc"[i // 2], **common) for i, port in enumerate(numbers)]


def shop_visit() -> list[tuple[Any, ...]]:
    user, product = random.randrange(20000), int(random.paretovariate(0.5)) % 500
    return [("HSET", "user:%d" % user, "name", "Customer %d" % user, "last_product", product),
            ("SET", "session:%08x" % random.getrandbits(32), secrets.token_hex(60), "EX", 3600),
            ("ZINCRBY", "shop:bestsellers", 1, "product:%d" % product),
            ("XADD", "shop:orders", "MAXLEN", "~", 5000, "*", "user", user, "product", product),
            ("SADD", "shop:visitors", user), ("RPUSH", "cart:%d" % user, product),
            ("JSON.SET", "product:%d" % product, "$", json.dumps({"price": product + 0.99, "tags": ["wool"]})),
            ("BF.ADD", "shop:seen", user), ("INCR", "shop:visits"), ("HGETALL", "user:%d" % user)]


@contextlib.contextmanager
def load(node: launcher.Server) -> Iterator[None]:
    stop = threading.Event()

    def run() -> None:
        while not stop.wait(0.1):
            with contextlib.suppress(OSError, resp.Error), resp.Client(node.directives["proxy_port"]) as client:
                client.call("CLIENT", "SETNAME", "shop")
                while not stop.wait(0.05):
                    visits = round(6 + 3 * math.sin(time.monotonic() / 9))
                    client.pipeline([command for _ in range(visits) for command in shop_visit()])

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


class Camera:
    def __init__(self, driver: Any, out: pathlib.Path | None) -> None:
        self.driver, self.out = driver, out
        chromium.resize(driver, WIDTH)

    def open(self, node: launcher.Server) -> None:
        self.driver.get("http://127.0.0.1:%s/" % node.directives["http_port"])

    def await_text(self, text: str) -> None:
        deadline = time.monotonic() + PATIENCE
        while text not in (shown := self.driver.execute_script("return document.body.innerText")):
            if time.monotonic() > deadline:
                sys.exit("The console does not show %r:\n%s" % (text, shown))
            time.sleep(0.2)

    def press(self, label: str) -> None:
        self.await_text(label)
        self.driver.find_element("xpath", "//*[self::a or self::button][.='%s']" % label).click()

    def take(self, name: str, text: str, last: str = "main") -> None:
        """Waits for the text, and saves the page down to the end of the element `last`."""
        self.await_text(text)
        if self.out is None and name not in PUBLISHED:
            return
        bottom = self.driver.execute_script(
            "scrollTo(0, 0); return document.querySelector(arguments[0]).getBoundingClientRect().bottom", last)
        self.driver.execute_cdp_cmd("Emulation.setScrollbarsHidden", {"hidden": True})
        chromium.resize(self.driver, WIDTH, int(bottom) + 12)
        path = (self.out or bazel.ROOT / "docs") / (name + ".png")
        path.write_bytes(self.driver.get_screenshot_as_png())
        chromium.resize(self.driver, WIDTH)
        print(path)


def tour(camera: Camera, nodes: list[launcher.Server], seconds: int) -> None:
    camera.open(nodes[0])
    camera.await_text("Synchronous replication is in force")
    with load(nodes[0]):
        time.sleep(seconds)  # The charts fill meanwhile.
        camera.take("console", "The cluster is healthy", ".nodes")
        for tab, text in ("Commands", "HSET"), ("Memory", "Scan all keys"), ("Clients", "on 6 of 6 nodes"):
            camera.press(tab)
            camera.take("console-" + tab.lower(), text)
        camera.press("Hot keys")
        camera.press("Measure for 5 seconds")
        camera.take("console-hot", "By traffic")
        camera.press("Keys")
        camera.await_text("on this page")
        camera.driver.find_element("name", "pattern").send_keys("shop:*\n")
        camera.await_text("The search has ended")
        camera.press("shop:bestsellers")
        camera.take("console-keys", "Rank", ".browser")
        camera.press("Overview")
        for node in nodes[4:]:
            node.kill()
        camera.await_text("Zone eu-1c is unreachable")
        camera.take("console-degraded", "16,384 of 16,384 are served")
    # A primary that is the only in-sync copy of its shard would keep serving, so the survivor is a replica.
    survivor, *others = sorted(nodes[:4], key=lambda node: node.info("replication")["role"] == "master")
    camera.open(survivor)
    for node in others:
        node.freeze()
    for node in others:
        node.kill()
    camera.await_text("1 of 6 up")
    camera.await_text("Every node of a shard")
    camera.take("console-down", "The cluster is down", ".nodes")


def main() -> None:
    parser = argparse.ArgumentParser(prog="ops/screenshots", description=__doc__)
    parser.add_argument("--out", type=pathlib.Path, metavar="FOLDER",
                        help="save every view there, instead of renewing the pictures in docs/")
    parser.add_argument("--seconds", type=int, default=60, help="of load before the first picture (60)")
    options = parser.parse_args()
    if not chromium.is_installed():
        sys.exit("Chromium is not installed: run ops/install full")
    if options.out:
        options.out.mkdir(parents=True, exist_ok=True)
    binary = up.build()
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="skein-screenshots-")))
        driver = stack.enter_context(chromium.start(folder / "chromium"))
        nodes = [stack.enter_context(node) for node in make_nodes(os.path.abspath(binary), folder)]
        tour(Camera(driver, options.out), nodes, options.seconds)


if __name__ == "__main__":
    main()
