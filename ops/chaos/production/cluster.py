"""The nodes and the fleet of the production campaign, which clients reach only with TLS and a password."""

import contextlib
import itertools
import os
import secrets
import shutil
import ssl
import subprocess
import time
from typing import Any, Sequence

import resp
from connection import Connection
from errors import NO_ANSWER, CannotRun, Unexpected, await_none
from fleet import Fleet
from needs import Need
from node import Access, Node
from targets import net
from targets.local_node import LocalNode, Setup

HTTPS_PORT = 7443
CLIENT_PORTS = (net.PORT, net.PROXY_PORT)
ADMIN, APP, ARCHIVE = "default", "app", "archive"
Login = tuple[str, str]  # a user and a password
_RECONNECT_SECONDS = 0.3
# The limit on threads does not apply to root. The nodes may still read programs and files in root's folders.
_USER = 65534
_UNPRIVILEGED = ["setpriv", "--reuid=%d" % _USER, "--regid=%d" % _USER, "--clear-groups",
                 "--securebits=+no_setuid_fixup", "--inh-caps=+dac_override", "--ambient-caps=+dac_override",
                 "--pdeathsig=KILL"]


def new_password() -> str:
    return secrets.token_hex(16)


class Machine(LocalNode):
    """A node with a host of its own. The harness's calls reuse their connections, because handshakes are costly."""

    START_SECONDS = 30

    def __init__(self, setup: Setup, index: int, tls: ssl.SSLContext, password: str) -> None:
        super().__init__(setup, index, setup.first_binary)
        self.access = Access((ADMIN, password), tls)
        self.directives = {"port": setup.directives["port"]}
        # Linux divides the CPUs among sessions, so a node with its own does not queue behind the whole harness.
        self.wrapper = ["setsid", *_UNPRIVILEGED]
        self._idle: list[resp.Client] = []  # Any thread appends and pops.

    @property
    def endpoint(self) -> str:
        return "%s:%d" % self.address

    def start(self) -> None:
        if not self.pid:
            for path in (self.folder, *self.folder.rglob("*")):
                shutil.chown(path, _USER, _USER)
        super().start()

    def close(self) -> None:
        self.hang_up()
        super().close()

    def connect(self, port: int, timeout: float, login: Login | None = None) -> resp.Client:
        with contextlib.ExitStack() as stack:
            client = stack.enter_context(Connection((self.address[0], port), timeout, self.access.tls))
            if login:
                client.call("AUTH", *login)
            stack.pop_all()
        return client

    def call(self, *words: Any) -> Any:
        client = self._take_idle() or self.client()
        try:
            reply, = client.pipeline([words])
        except BaseException:
            client.close()
            raise
        self._idle.append(client)
        if isinstance(reply, resp.Error):
            raise reply
        return reply

    def hang_up(self) -> None:
        """Closes the harness's idle connections, so that its next call has to log in."""
        while client := self._take_idle():
            client.close()

    def set_limit(self, name: str, value: int | str) -> None:
        """Sets a soft limit of the running process. `name` is an option of prlimit, such as nproc."""
        done = subprocess.run(["prlimit", "--pid=%d" % self.pid, "--%s=%s:" % (name, value)], user=_USER, group=_USER,
                              capture_output=True, text=True, check=False)
        if done.returncode != 0 and self.pid:
            raise CannotRun("cannot limit %s: %s" % (self, done.stderr.strip()))

    def _take_idle(self) -> resp.Client | None:
        with contextlib.suppress(IndexError):
            while (client := self._idle.pop()).readable(0):  # The node has closed it.
                client.close()
            return client
        return None


def machine(node: Node) -> Machine:
    assert isinstance(node, Machine)
    return node


def client_context(authority: os.PathLike[str]) -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=authority)
    context.check_hostname = False
    return context


class Cluster(Fleet):
    """The clients of the load log in as the application, and every second one uses proxy-port."""

    def __init__(self, members: Sequence[Machine], spares: Sequence[Machine], offers: set[Need],
                 passwords: dict[str, str]) -> None:
        super().__init__("production", members, members[0].setup.net, offers, 0)
        self.machines = [*members, *spares]  # `nodes` has those that are members now
        self.passwords = passwords  # the current one of each user
        self.proxy_port = net.PROXY_PORT
        self.patience = 10 * self.timeout + 10
        self._clients = itertools.count()

    @property
    def members(self) -> list[Machine]:
        return list(map(machine, self.nodes))

    def through_proxy(self) -> bool:
        return next(self._clients) % 2 == 1

    def connect(self, node: Node, timeout: float, proxy: bool = False) -> resp.Client:
        """Clients that gave up handshakes quickly and retried at once would keep a busy machine busy."""
        try:
            client = machine(node).connect(net.PROXY_PORT if proxy else net.PORT, max(timeout, 2 * self.timeout),
                                           (APP, self.passwords[APP]))
        except NO_ANSWER:
            time.sleep(_RECONNECT_SECONDS)
            raise
        client.socket.settimeout(timeout)
        return client

    def why_not_well(self) -> str:
        """In addition, every member must have the shared state and a place in a shard."""
        for node in self.nodes:
            if node.crash():
                raise Unexpected(node.crash())
        for node in self.nodes:
            try:
                me = node.myself()
                state = resp.fields(node.call("CLUSTER", "SHARED-STATE", "STATUS"))["state"]
            except NO_ANSWER as error:
                return "%s: %s" % (node, error)
            if state != "active":
                return "the shared state of %s is %s" % (node, state)
            if me.primary == "-" and not me.ranges:
                return "%s is neither a replica nor has slots" % node
        return super().why_not_well()

    def await_well(self) -> float:
        return await_none(self.why_not_well, self.patience, 0.25)
