"""Starts a whole cluster on older copies of its directories."""

import pathlib
import shutil
from typing import Callable

from advice import remedies
from errors import await_true
from fleet import Fleet
from targets.local_node import local

_COPY = ".copy"


def copy_directories(fleet: Fleet) -> None:
    """Kills all nodes, copies their directories, and returns when the cluster is healthy again."""
    _restart(fleet, lambda folder: shutil.copytree(folder, folder.with_suffix(_COPY)))
    fleet.await_well()


def exchange_directories(fleet: Fleet) -> None:
    """Restarts all nodes on the copies. Their present directories become the copies."""
    def exchange(folder: pathlib.Path) -> None:
        aside = folder.rename(folder.with_suffix(".aside"))
        folder.with_suffix(_COPY).rename(folder)
        aside.rename(folder.with_suffix(_COPY))
    _restart(fleet, exchange)


def delete_copies(fleet: Fleet) -> None:
    for node in fleet.nodes:
        shutil.rmtree(local(node).folder.with_suffix(_COPY))


def follow_doctor(fleet: Fleet) -> None:
    """Under write-commit quorum, a restored shard serves again only when an operator has chosen one of its copies."""
    def serves() -> bool:
        for node in fleet.nodes:
            for remedy in remedies(node.call("CLUSTER", "DOCTOR"), fleet.nodes)[:1]:
                for target, words in remedy.commands:
                    target.accepts(*words.split())
                return False
        return all(node.cluster_info()["cluster_state"] == "ok" for node in fleet.nodes)
    await_true(serves, fleet.patience, "the doctor's advice does not start the restored cluster", 1)


def _restart(fleet: Fleet, meanwhile: Callable[[pathlib.Path], object]) -> None:
    """`meanwhile` gets the directory of each node, while all are down."""
    for node in fleet.nodes:
        node.end(clean=False)
    for node in fleet.nodes:
        node.await_end(clean=False)
        meanwhile(local(node).folder)
    for node in fleet.nodes:
        node.start()
    for node in fleet.nodes:
        node.await_start()
