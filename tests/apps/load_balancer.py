"""HAProxy in front of the proxy-port of several nodes, as docs/clients.md configures it."""

import contextlib
import pathlib
import re
import subprocess
from collections.abc import Iterator

import resp
from support import harness, http_port
from support.waits import await_that


def await_ready(nodes: list[harness.Node]) -> None:
    await_that(lambda: all(http_port.get(node.directives["http_port"], "/readyz")[0] == 200 for node in nodes))


@contextlib.contextmanager
def balancing(entries: list[harness.Node], folder: pathlib.Path) -> Iterator[int]:
    """Runs HAProxy with the configuration of the manual, in which only the addresses are replaced. Yields its port."""
    port = harness.free_port()
    text, = re.findall(r"```haproxy\n(.*?)```", (harness.ROOT / "docs" / "clients.md").read_text(), re.DOTALL)
    text = text.replace("bind :6379", "bind 127.0.0.1:%d" % port)
    servers = "".join("    server node%(port)d 127.0.0.1:%(proxy_port)d check port %(http_port)d\n" % node.directives
                      for node in entries)
    text = re.sub(r"( +server node\d 10\.0\.0\.\d:6380 check port 8080\n)+", servers, text)
    assert re.findall(r"(?:bind|server \w+) (\S*):", text) == ["127.0.0.1"] * (1 + len(entries))
    (folder / "haproxy.cfg").write_text(text)
    await_ready(entries)
    with subprocess.Popen(["/usr/sbin/haproxy", "-db", "-f", folder / "haproxy.cfg"]) as haproxy:
        try:
            await_that(lambda: resp.Client(port)).close()
            yield port
        finally:
            haproxy.kill()
