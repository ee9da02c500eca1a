"""Runs in the client pod: answers one JSON request per line of standard input."""

import base64
import contextlib
import json
import sys
import urllib.request
from typing import Any

import resp
from arrivals import Arrivals
from routing import Access, Router, connect, tls_context
from writers import Load

TIMEOUT = 30
BATCH = 1000


class Agent:
    def __init__(self) -> None:
        self._loads: dict[str, Load] = {}
        self._arrivals: list[Arrivals] = []

    def ask(self, host: str, access: Access, words: list[Any]) -> Any:
        with connect(host, access, TIMEOUT) as client:
            return client.call(*words)

    def call(self, host: str, access: Access, words: list[Any]) -> Any:
        """Follows redirections."""
        with contextlib.closing(Router(host, access, TIMEOUT, connect_timeout=5)) as router:
            return router.call(*words)

    def count(self, host: str, access: Access, commands: list[list[Any]], reply: str) -> int:
        """How many of the commands get that reply."""
        with connect(host, access, TIMEOUT) as client:
            return sum(client.pipeline(commands[first:first + BATCH]).count(reply.encode())
                       for first in range(0, len(commands), BATCH))

    def fetch(self, url: str, authority: str = "", password: str = "") -> bytes:
        request = urllib.request.Request(url)
        if password:
            request.add_header("Authorization", "Basic " + base64.b64encode(b"default:" + password.encode()).decode())
        context = tls_context(authority) if authority else None
        with urllib.request.urlopen(request, timeout=TIMEOUT, context=context) as page:
            return bytes(page.read())

    def serial_number(self, host: str, access: Access) -> int:
        """Of the node's certificate."""
        with connect(host, access, TIMEOUT) as client:
            return int(client.socket.getpeercert()["serialNumber"], 16)

    def watch_arrivals(self, hosts: list[str], access: Access) -> None:
        self._arrivals = [Arrivals(host, access) for host in hosts]
        for one in self._arrivals:
            one.start()

    def arrivals(self, node: str) -> list[float]:
        """When writes first reached that node through each host. Empty until all have, which ends the watch."""
        if not all(node in one.first for one in self._arrivals):
            return []
        for one in self._arrivals:
            one.finish.set()
        return [one.first[node] for one in self._arrivals]

    def start_load(self, name: str, host: str, access: Access, reconnect: bool, sentinels: list[str]) -> None:
        self._loads[name] = Load(host, access, reconnect, sentinels)
        self._loads[name].start()

    def finish_load(self, name: str, access: Access) -> dict[str, Any]:
        return self._loads.pop(name).finish(access)

    def abandon_load(self, name: str) -> None:
        self._loads.pop(name).abandon()


def as_text(value: bytes | resp.Error) -> str:
    return value.decode(errors="replace") if isinstance(value, bytes) else str(value)


def main() -> None:
    sys.unraisablehook = lambda _: None  # Destructors of redis-py 4 fail after a connection error.
    agent = Agent()
    for line in sys.stdin:
        method, arguments = json.loads(line)
        try:
            answer = ["result", getattr(agent, method)(**arguments)]
        except resp.Error as error:
            answer = ["error reply", str(error)]
        except OSError as error:
            answer = ["no reply", "%s %s: %s" % (method, arguments.get("host", ""), error)]
        print(json.dumps(answer, default=as_text), flush=True)


if __name__ == "__main__":
    main()
