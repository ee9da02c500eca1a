"""ops/bench search --only restart: how long a node takes to get its graph by building, restarting and replicating."""

import argparse
import contextlib
import time
from typing import Callable, Iterator

from benchmarks import search_servers, servers
from benchmarks.bench_peers import Row


def restarts(server: servers.Server, count: int, recall: Callable[[servers.Server], float],
             options: argparse.Namespace) -> list[Row]:
    """`server` has an index of `count` vectors, and saves nothing."""
    rows: list[Row] = []

    @contextlib.contextmanager
    def measured(case: str, node: servers.Server) -> Iterator[None]:
        def complete() -> bool:
            info = node.info("search")
            return int(info["search_documents"]) == count and int(info["search_vector_backlog"]) == 0

        began = time.monotonic()
        yield
        node.await_condition(complete, "does not complete its graph", 1800, interval=0.02)
        seconds = time.monotonic() - began
        rows.append({"case": case, "seconds": seconds, "ratio": seconds / (rows[0]["seconds"] if rows else seconds),
                     "restored": int(node.info("search")["search_vectors_restored"]), "recall": recall(node)})

    server.call("SAVE")
    server.kill()
    with measured("restart without a saved graph", server):
        server.start()
    server.call("CONFIG", "SET", "save", "3600 1")
    server.await_condition(lambda: server.info("search")["search_graph_saves"] != "0", "does not save its graph", 600)
    server.kill()
    with measured("restart", server):
        server.start()
    with search_servers.started() as replica, measured("new replica", replica):
        replica.call("REPLICAOF", "127.0.0.1", server.port)
    search_servers.show(options, ["until the graph is complete", "seconds", "/ building", "restored", "recall"],
                        (list(row.values()) for row in rows))
    return rows
