"""Creates whole databases, and connects to them as applications and tools do."""

import resp
from support import harness, proxies, whole_tools

NUMBER = 1
SLOT = whole_tools.slot_of(NUMBER)  # It belongs to the second of two or three primaries.
ID = NUMBER + whole_tools.WHOLE


def make_whole(node: harness.Node) -> None:
    """Returns when every node of the cluster has learned the change."""
    whole_tools.make_whole(node, NUMBER)


def connect(entry: harness.Node, protocol: int = 2) -> resp.Client:
    """Connects to the database through the proxy-port of any node."""
    client = proxies.connect(entry, protocol)
    client.call("SELECT", NUMBER)
    return client


def connect_to_copy(node: harness.Node) -> resp.Client:
    """Connects to the copy of the database that this primary or replica holds."""
    client = node.client()
    client.call("READONLY")
    client.call("SELECT", ID)
    return client


def key_count(node: harness.Node) -> int:
    """The number of keys in this node's copy, according to INFO."""
    return int(node.info("keyspace").get("db%d" % NUMBER, "keys=0").split(",")[0].removeprefix("keys="))
