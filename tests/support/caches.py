"""A client with CLIENT TRACKING, for the tests of both ports."""

from typing import Any

import resp
from support.waits import await_that

EVERYTHING = None


class Cache:
    """A connection that collects the keys that are invalidated."""

    def __init__(self, client: resp.Client, options: str = "") -> None:
        self.client = client
        self.invalid: list[bytes | None] = []
        self.values: dict[bytes, Any] = {}
        client.call("HELLO", 3)
        assert self.call("CLIENT TRACKING ON " + options) == b"OK"

    def call(self, line: str) -> Any:
        self.client.send(*line.split())
        return self.reply()

    def reply(self) -> Any:
        while isinstance(reply := self.client.reply(), list) and reply[:1] == [b"invalidate"]:
            self.invalid += reply[1] or [EVERYTHING]
            self.values = {key: value for key, value in self.values.items() if reply[1] and key not in reply[1]}
        return reply

    def take(self) -> list[bytes | None]:
        self.call("ECHO x")
        taken, self.invalid = self.invalid, []
        return taken

    def await_invalid(self, key: bytes | None) -> None:
        await_that(lambda: key in self.take())
