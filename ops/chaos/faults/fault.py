"""What the catalogue knows about a fault."""

import dataclasses
from typing import Callable

from judge.promise import Gone
from needs import Need
from scene import Scene

Act = Callable[[Scene], str]
FAILOVER = (Need.REPLICAS, Need.MAJORITY)


@dataclasses.dataclass(frozen=True)
class Fault:
    name: str
    kind: str
    about: str
    act: Act
    needs: tuple[Need, ...]
    gone: Gone = Gone.NOTHING
    planted: str = ""  # in the zoo: the kind of finding that it must cause


def fault(*needs: Need, gone: Gone = Gone.NOTHING, planted: str = "") -> Callable[[Act], Fault]:
    """Makes a function a fault: named after it, of the kind of its module. Users read its docstring's first line."""
    def make(act: Act) -> Fault:
        assert act.__doc__
        return Fault(act.__name__.replace("_", "-"), act.__module__.rpartition(".")[2], act.__doc__.splitlines()[0],
                     act, needs, gone, planted)
    return make
