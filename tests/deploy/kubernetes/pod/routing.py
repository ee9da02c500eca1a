"""Connections to nodes, and a cluster client that looks for another node at once when one fails."""

import functools
import ssl
from typing import Any

import resp

Access = dict[str, str]  # the fields of Access in ../client.py
PORT = 6379
CONNECT_SECONDS = 0.25  # The address of a deleted pod does not answer at all.
REDIRECTIONS = 5


@functools.cache
def tls_context(authority: str) -> ssl.SSLContext:
    context = ssl.create_default_context(cadata=authority)
    context.check_hostname = False
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return context


def connect(host: str, access: Access, timeout: float, connect_timeout: float = 5) -> resp.Client:
    """`host` may end with `:PORT`."""
    name, _, port = host.partition(":")
    client = resp.Client(int(port or PORT), name, connect_timeout)
    try:
        client.socket.settimeout(timeout)
        if access["authority"]:
            client.socket = tls_context(access["authority"]).wrap_socket(client.socket)
        if access["password"]:
            client.call("AUTH", access["user"], access["password"])
    except BaseException:
        client.close()
        raise
    return client


class Router:
    """Sends each command to the node that answered last, or else to the Service. For one thread."""

    def __init__(self, service: str, access: Access, timeout: float, connect_timeout: float = CONNECT_SECONDS) -> None:
        self._service = self._host = service
        self._connect = functools.partial(connect, access=access, timeout=timeout, connect_timeout=connect_timeout)
        self._connections: dict[str, resp.Client] = {}
        self._pods: dict[resp.Client, str] = {}

    def close(self) -> None:
        while self._connections:
            self._connections.popitem()[1].close()
        self._pods.clear()

    def call(self, *words: Any) -> Any:
        try:
            return self._follow(words)
        except (resp.Error, OSError):
            self.close()
            self._host = self._service
            raise

    def pod(self) -> str:
        """The pod that answered the last call."""
        return self._pods[self._connections[self._host]]

    def _connection(self) -> resp.Client:
        if self._host not in self._connections:
            client = self._connections[self._host] = self._connect(self._host)
            try:
                lines = client.call("CLUSTER", "NODES").decode().splitlines()
                myself = next(line for line in lines if "myself" in line)
                self._pods[client] = myself.split()[1].split(",")[1].split(".")[0]
            except (resp.Error, IndexError):  # The user may not ask, or the node announces no hostname.
                self._pods[client] = self._host
        return self._connections[self._host]

    def _follow(self, words: tuple[Any, ...]) -> Any:
        asking = False
        for _ in range(REDIRECTIONS):
            client = self._connection()
            try:
                if asking:
                    client.call("ASKING")
                return client.call(*words)
            except resp.Error as error:
                if error.code not in ("MOVED", "ASK"):
                    raise
                self._host, asking = str(error).split()[2], error.code == "ASK"
        raise ConnectionError("too many redirections")
