"""Fills a cluster, and follows a runbook until it accepts writes."""

import contextlib
from typing import Any, Callable

import resp
from support import clusters, doctor, harness, runbooks
from support.doctor import findings
from support.waits import poll_until

PATIENCE = 60
KEYS = ("b", "c", "a")  # one in each third of the slots
Factory = Callable[..., Any]


def await_writable(node: harness.Node, key: str) -> None:
    def writes() -> bool:
        with contextlib.suppress(resp.Error):
            return bool(node.call("SET", "{%s}probe" % key, 1) == b"OK")
        return False

    poll_until(writes, PATIENCE, lambda: findings(node))


def fill(groups: list[tuple[harness.Node, list[harness.Node]]]) -> None:
    """Writes a key to every node, once the voters are settled."""
    clusters.await_voters([node for primary, replicas in groups for node in (primary, *replicas)])
    for key, (primary, replicas) in zip(KEYS, groups):
        doctor.write_keys(primary, tag=key)
        with primary.client(PATIENCE) as client:
            client.call("SET", key, "kept")
            assert client.call("WAIT", len(replicas), 0) == len(replicas)


def fill_in(page: runbooks.Page, **values: object) -> runbooks.Page:
    for name, value in values.items():
        page.substitute(name, str(value))
    return page
