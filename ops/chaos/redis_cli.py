"""Moves slots with redis-cli --cluster reshard, and closes the slots that a fault leaves open with --cluster fix."""

import os
import subprocess

import process
from errors import Unexpected, await_none, await_true
from migration import OVER, Migration
from targets.local_node import local


class Reshard(Migration):
    """redis-cli takes the lowest slots of the source, so these must be the ones to move. The fleet must be local."""

    WAY = "by redis-cli"
    _process: "subprocess.Popen[bytes] | None" = None

    def begin(self) -> None:
        own = self.source.slots()
        if max(self.slots & own) > min(own - self.slots):
            raise Unexpected("%s has got slots that nobody has moved to it" % self.source)
        await_none(lambda: self._run("check"), self.fleet.patience, 0.2)
        self._start("reshard", "--cluster-from", self.source.id, "--cluster-to", self.target.id, "--cluster-slots",
                    len(self.slots & own), "--cluster-yes")

    def advance(self, share: float, seconds: float) -> str:
        first, state = sorted(self.slots)[int(share * (len(self.slots) - 1))], ""

        def reached() -> bool:
            nonlocal state
            opened = [int(word[1:].partition("-")[0]) for word in self.source.myself().open_slots]
            state = OVER if self._ended() else "slot %d open" % opened[0] if opened and opened[0] >= first else ""
            return bool(state)
        await_true(reached, self.fleet.patience, "redis-cli makes no progress", 0.005)
        return state

    def finish(self) -> str:
        if failure := self._wait():
            raise Unexpected("in a healthy cluster, " + failure)
        return "success"

    def settle(self) -> str:
        if self._process is None:
            return "not begun"
        outcome = self._wait() or "redis-cli succeeded"
        self.fleet.await_well()
        self.locate()
        if any(node.myself().open_slots for node in self.fleet.nodes):
            if failure := self._run("fix"):
                raise Unexpected("in a healthy cluster, " + failure)
            self.fleet.await_well()
            outcome += ", and fixed the open slot"
        return outcome

    def _start(self, verb: str, *options: object) -> None:
        node, environment = local(self.target), dict(os.environ)
        words = ["redis-cli", "--cluster", verb, "%s:%d" % node.address, *map(str, options)]
        if node.access.tls:
            words += ["--tls", "--cacert", node.setting("tls-ca-cert-file")]
        environment.pop("REDISCLI_AUTH", None)
        if node.access.login:
            environment["REDISCLI_AUTH"] = node.access.login[-1]
        self._verb, self._log = verb, node.setup.folder / "redis-cli.log"
        with open(self._log, "ab") as log:
            self._process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment)

    def _ended(self) -> bool:
        return self._process is None or self._process.poll() is not None

    def _wait(self) -> str:
        """Returns how the latest command has failed, or "" if it has succeeded."""
        assert self._process
        if not process.wait_until(self._ended, self.fleet.patience):
            self._process.kill()
            self._process.wait()
            raise Unexpected("redis-cli --cluster %s hangs" % self._verb)
        if self._process.returncode == 0:
            return ""
        last = self._log.read_text("utf-8", "replace").strip().rpartition("\n")[2]
        return "redis-cli --cluster %s failed (%s)" % (self._verb, last[-200:])

    def _run(self, verb: str) -> str:
        self._start(verb)
        return self._wait()
