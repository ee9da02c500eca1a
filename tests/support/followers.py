"""Runs skein-admin backup --follow, and restores from its archive."""

import datetime
import pathlib
import subprocess
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from support import harness
from support.admin_tool import Factory, admin, admin_json, at
from support.waits import await_that

TIMEOUT = 90


def millis(text: str) -> int:
    return round(datetime.datetime.fromisoformat(text).timestamp() * 1000)


class Follower:
    def __init__(self, log: pathlib.Path, node: harness.Node | str, place: Any, *options: Any) -> None:
        seeds = node if isinstance(node, str) else at(node)
        self.log, self.place = log, place
        with open(log, "w", encoding="utf-8") as output:
            self.process = subprocess.Popen(
                [harness.admin_binary(), "backup", seeds, str(place), "--follow", "--cluster-name", "shop",
                 *map(str, options)], stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT)

    def said(self) -> str:
        return self.log.read_text(encoding="utf-8")

    def await_text(self, text: str, count: int = 1) -> None:
        await_that(lambda: self.said().count(text) >= count or self.process.poll() is not None, self.said, TIMEOUT)
        assert self.said().count(text) >= count, self.said()

    def await_archived(self, until: int) -> None:
        await_that(lambda: any(end >= until for _, end in periods(self.place)), self.said, TIMEOUT)

    def stop(self) -> None:
        self.process.terminate()
        assert self.process.wait(TIMEOUT) == 0, self.said()


@pytest.fixture
def follow(tmp_path: pathlib.Path) -> Iterator[Callable[..., Follower]]:
    started: list[Follower] = []

    def start(*arguments: Any, wait: bool = True) -> Follower:
        started.append(Follower(tmp_path / ("follower-%d" % len(started)), *arguments))
        if wait:
            started[-1].await_text("Following")
        return started[-1]

    yield start
    for follower in started:
        follower.process.kill()
        follower.process.wait()
        print(follower.said())


def periods(place: Any) -> list[tuple[int, int]]:
    (changes,) = admin_json("backups", place)["changes"]
    return [(millis(period["from"]), millis(period["until"])) for period in changes["restorable"]]


def standalone(make_node: Factory, **directives: Any) -> harness.Node:
    node: harness.Node = make_node(cluster_enabled="no", **directives).start()
    return node


def restore(place: Any, when: Any, target: harness.Node, *options: Any, code: int = 0) -> str:
    return admin("restore", place, at(target), "--to-time", when, *(options or ["--replace"]), code=code)
