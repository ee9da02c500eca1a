"""What the steps and checks of one round work with."""

import contextlib
import dataclasses

import launcher
import resp
from errors import NO_ANSWER
from judge.history import Finding
from judge.promise import Gone
from production.cluster import CLIENT_PORTS, Login, Machine
from production.load import ProductionLoad
from production.site import Site
from production.whole_load import WholeLoad
from record import Trial
from scene import Scene
from standby.regions import Program
from undo import Undo


@dataclasses.dataclass(frozen=True)
class Session:
    """An open connection that has logged in."""

    node: Machine
    port: int
    login: Login
    client: resp.Client


@dataclasses.dataclass(frozen=True)
class Region:
    """A standby cluster of one node."""

    node: launcher.Server
    link: Program


class Stage(Scene):
    load: ProductionLoad

    def __init__(self, site: Site, load: ProductionLoad, trial: Trial, undo: Undo) -> None:
        super().__init__(site.cluster, load, trial, Gone.NOTHING, undo)
        self.site, self.cluster = site, site.cluster
        self.whole = WholeLoad(site, trial.seed, trial.meter)
        self.whole_slots = self.whole.slots
        self.step = ""  # the name of the step that runs, or ran last
        self.standby: Region | None = None  # Its check opens and closes it.
        self.retired: list[Machine] = []  # They have left the cluster, and keep their directories.
        # The check of logins reads these two in its own threads.
        self.revoked: dict[Login, str] = {}  # with the reason why each login must not work
        self.sessions: list[Session] = []  # They must end once their login is revoked.

    def member(self) -> Machine:
        """A random member that is running."""
        return self.random.choice([node for node in self.cluster.members if node.pid])

    def report(self, kind: str, words: str) -> None:
        """Records a finding of the current step, which goes on."""
        self.trial.findings.append(Finding(kind, self.step, words))

    def open_sessions(self, login: Login) -> None:
        """Logs in on both ports of every running member, before that login is revoked."""
        for node in self.cluster.members:
            for port in CLIENT_PORTS if node.pid else ():
                with contextlib.suppress(*NO_ANSWER):
                    self.sessions.append(Session(node, port, login, node.connect(port, 10, login)))

    def revoke(self, login: Login, reason: str) -> None:
        """Call it once the cluster has acknowledged the change. `reason` describes the login in findings."""
        self.note("revoked: " + reason)
        self.revoked[login] = reason
