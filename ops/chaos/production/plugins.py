"""Steps and checks. Each file in steps/ and checks/ is found by itself, so adding one changes no other file."""

import dataclasses
import importlib
import pkgutil
from typing import Any, Callable, Iterator

from judge.history import Finding
from needs import Need
from production.stage import Stage

# A round has one step of each kind. The final one destroys data, so it follows the load and the checks.
OPERATOR, LASTING, BASIC, FINAL = KINDS = ("operator", "lasting", "basic", "final")
Act = Callable[[Stage], str]


@dataclasses.dataclass(frozen=True)
class Step:
    """`act` starts with a healthy cluster, ends its own faults, and returns what it did. It raises Unexpected if the
    cluster keeps it from finishing."""

    name: str
    kind: str
    about: str
    act: Act
    needs: tuple[Need, ...] = ()


def step(kind: str, *needs: Need) -> Callable[[Act], Step]:
    """Makes a function a step that is named after it. Users read the first line of its docstring."""
    def make(act: Act) -> Step:
        assert act.__doc__
        return Step(act.__name__.replace("_", "-"), kind, act.__doc__.splitlines()[0], act, needs)
    return make


class Check:
    """Each round has an instance of every subclass, which is created just before the load starts."""

    # The kinds of its findings that a machine without enough CPU time could cause.
    timed: tuple[str, ...] = ()

    def __init__(self, stage: Stage) -> None:
        self.stage = stage

    def after_step(self) -> list[Finding]:
        """Runs whenever the cluster has recovered from a step."""
        return []

    def judge(self, patience: float) -> list[Finding]:
        """Runs after the load has stopped. It may wait for `patience` seconds, which is 0 in an unhealthy cluster."""
        raise NotImplementedError

    def close(self) -> None:
        """Stops its threads and closes its connections."""


def _definitions(package: str) -> Iterator[Any]:
    for found in pkgutil.iter_modules(importlib.import_module(package).__path__, package + "."):
        for value in vars(importlib.import_module(found.name)).values():
            yield from value if isinstance(value, list) else [value]


def steps() -> dict[str, Step]:
    """The steps that the modules define, alone or in lists."""
    return {one.name: one for one in _definitions("production.steps") if isinstance(one, Step)}


def checks() -> list[type[Check]]:
    return list(dict.fromkeys(one for one in _definitions("production.checks")
                              if isinstance(one, type) and issubclass(one, Check) and one is not Check))
