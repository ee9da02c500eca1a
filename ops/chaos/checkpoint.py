"""Makes the clients' writes so far safe on every copy, which bounds what a later fault may lose."""

import collections
import concurrent.futures
import time
from typing import Iterable

import resp
from ballast import Command, raise_errors
from clients import Load
from errors import Unexpected
from fleet import Fleet
from needs import Need
from node import Node
from slots import slot_of, tag_of

_WAIT_MS = 20000
# For servers that cannot confirm a write. With appendfsync everysec, Redis documents a lag of up to two seconds.
_UNCONFIRMED_SECONDS = 3


def of_clients(fleet: Fleet, load: Load, more: Iterable[str] = ()) -> float:
    """Takes a checkpoint of the keys of all clients, and of `more`."""
    spans = [name for span in load.spanning.spans for _, name in span.parts]
    return take(fleet, load.prefix, [*load.names(), *spans, *load.searching.names(), *more])


def take(fleet: Fleet, prefix: str, keys: Iterable[str]) -> float:
    """Returns a time before which all acknowledged writes to `keys` are now safe. The cluster must be healthy."""
    began, owners, roles = time.monotonic(), fleet.owners(), fleet.roles()
    # WAIT covers a connection's own writes and the earlier ones of the same storage shard, so each slot gets one.
    writes: dict[Node, list[Command]] = collections.defaultdict(list)
    for tag in set(map(tag_of, keys)):
        marker = "%s{%s}checkpoint" % (prefix, tag)
        writes[owners.get(slot_of(marker), fleet.nodes[0])] += [("SET", marker, 1), ("DEL", marker)]
    with concurrent.futures.ThreadPoolExecutor(32) as threads:
        confirmed = list(threads.map(lambda node: _confirm(fleet, node, len(roles.get(node, ())), writes[node]),
                                     writes))
    if not all(confirmed):
        time.sleep(max(0, began + _UNCONFIRMED_SECONDS - time.monotonic()))
    return began


def _confirm(fleet: Fleet, primary: Node, replicas: int, writes: list[Command]) -> bool:
    """False if the server does not tell whether the writes are safe."""
    waits: list[Command] = [("WAIT", replicas, _WAIT_MS)]
    # With appendfsync no, a write is in the operating system's cache when it is acknowledged, and survives a kill.
    syncs = fleet.can(Need.LOG) and primary.setting("appendfsync") != "no"
    if syncs:
        waits.append(("WAITAOF", 1, replicas, _WAIT_MS))
    replies = primary.pipeline([*writes, *waits])
    raise_errors(replies[:len(writes)])
    reached = replies[len(writes)]
    if isinstance(reached, resp.Error):
        return False
    if reached < replicas:
        raise Unexpected("writes to %s do not reach its replicas" % primary)
    return not syncs or replies[-1] == [1, replicas]
