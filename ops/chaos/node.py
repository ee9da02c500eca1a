"""One server, as far as RESP reaches it. Targets that control its process derive from Node."""

import dataclasses
import ssl
from typing import Any, Sequence

import resp
from connection import Connection
from errors import CannotRun, await_true

Address = tuple[str, int]


def parse_address(text: str) -> Address:
    host, _, port = text.rpartition(":")
    return host.strip("[]"), int(port)


@dataclasses.dataclass(frozen=True)
class Access:
    """What a client needs to be let in."""

    login: tuple[str, ...] = dataclasses.field(default=(), repr=False)  # the arguments of AUTH
    tls: ssl.SSLContext | None = None
    names: tuple[str, ...] = ()  # that a certificate may have instead of the node's address


@dataclasses.dataclass(frozen=True)
class Row:
    """A line of CLUSTER NODES."""

    id: str
    address: Address
    flags: frozenset[str]
    primary: str  # its id, or "-"
    connected: bool
    ranges: tuple[str, ...]
    open_slots: tuple[str, ...]  # importing or migrating
    bus_port: int

    @staticmethod
    def parse(line: str) -> "Row":
        name, address, flags, primary, _, _, _, link, *rest = line.split()
        return Row(name, parse_address(address.split("@")[0]), frozenset(flags.split(",")), primary,
                   link == "connected", tuple(word for word in rest if word[0] != "["),
                   tuple(word for word in rest if word[0] == "["), int(address.partition("@")[2].split(",")[0] or 0))

    def bounds(self) -> list[tuple[int, int]]:
        """The first and last slot of each range."""
        return [(int(both[0]), int(both[-1])) for both in (words.split("-") for words in self.ranges)]

    def slots(self) -> set[int]:
        return {slot for first, last in self.bounds() for slot in range(first, last + 1)}


class Node:
    START_SECONDS = 60

    def __init__(self, name: str, address: Address, access: Access = Access()) -> None:
        self.name = name
        self.address = address  # where the harness reaches it
        self.access = access
        self.id = ""
        self.witness = False
        self.announced: str | None = None  # the host that other nodes must know it by, if the harness chose it

    def __str__(self) -> str:
        return self.name

    def client(self, timeout: float = 10) -> resp.Client:
        client = Connection(self.address, timeout, self.access.tls, self.access.names)
        try:
            if self.access.login:
                client.call("AUTH", *self.access.login)
        except BaseException:
            client.close()
            raise
        return client

    def call(self, *words: Any) -> Any:
        with self.client() as client:
            return client.call(*words)

    def pipeline(self, commands: Sequence[tuple[Any, ...]]) -> list[Any]:
        """Errors stand among the replies."""
        with self.client(60) as client:
            return [reply for first in range(0, len(commands), 2000)
                    for reply in client.pipeline(commands[first:first + 2000])]

    def accepts(self, *words: Any) -> bool:
        try:
            self.call(*words)
        except resp.Error:
            return False
        return True

    def info(self, section: str) -> dict[str, str]:
        return resp.fields(self.call("INFO", section))

    def cluster_info(self) -> dict[str, str]:
        return resp.fields(self.call("CLUSTER", "INFO"))

    def key_counts(self) -> dict[int, int]:
        """By database, for those that have keys."""
        return {int(name[2:]): int(text.split(",")[0].removeprefix("keys="))
                for name, text in self.info("keyspace").items() if name[2:].isdigit()}

    def setting(self, name: str) -> str:
        """Empty if the server has no such directive, or does not tell."""
        try:
            return b"".join(self.call("CONFIG", "GET", name)[1:2]).decode()
        except resp.Error:
            return ""

    def view(self) -> dict[str, Row]:
        """The cluster as this node sees it, by id."""
        return {row.id: row for row in map(Row.parse, self.call("CLUSTER", "NODES").decode().splitlines())}

    def myself(self) -> Row:
        for row in self.view().values():
            if "myself" in row.flags:
                return row
        raise ConnectionError("CLUSTER NODES has no line for the node itself")

    def slots(self) -> set[int]:
        """Those that it claims."""
        return self.myself().slots()

    def await_start(self) -> None:
        await_true(self.serves, self.START_SECONDS, "%s does not reply" % self)
        self.id = self.id or self.myself().id

    def serves(self) -> bool:
        return self.call("PING") == b"PONG"

    def crash(self) -> str:
        """How its process has ended; "" if it runs, or the target cannot tell."""
        return ""

    def check_fault(self) -> None:
        """Raises CannotRun if a fault of this node has ended before the harness ended it."""

    def log_text(self) -> str:
        """Empty where the target cannot read it."""
        return ""

    def end(self, clean: bool) -> None:
        """Sends SIGTERM if `clean`, else SIGKILL. It need not have ended on return."""
        raise CannotRun("%s cannot be stopped from here" % self)

    def await_end(self, clean: bool) -> None:
        raise CannotRun("%s cannot be stopped from here" % self)

    def start(self) -> None:
        """Does nothing if it runs."""
        raise CannotRun("%s cannot be started from here" % self)

    def freeze(self, frozen: bool) -> None:
        raise CannotRun("%s cannot be paused from here" % self)
