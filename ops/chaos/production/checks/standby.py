"""A standby cluster follows through all steps, with one link that never exits, and ends with exactly the same data."""

import contextlib
import time

import launcher
from errors import await_true
from judge.history import Finding
from production.checks.changes import Keys, stored_in, stored_keys
from production.cluster import new_password
from production.plugins import Check
from production.stage import Region, Stage
from standby.regions import Program, addresses

DIFFERS, BEHIND, EXITED = "standby differs", "standby behind", "standby link exited"
USER = "link"
RULES = ("~*", "+standby", "+changefeed|readable", "+wait", "+info", "+cluster|nodes", "+cluster|info",
         "+cluster|myshardid", "+cluster|database")


def differences(standby: Keys, source: Keys) -> list[Finding]:
    return [Finding(DIFFERS, key[1].decode(errors="replace"),
                    "%.200r instead of %.200r" % (standby.get(key), source.get(key)))
            for key in source | standby if source.get(key) != standby.get(key)]


class Standby(Check):
    timed = (BEHIND,)

    def __init__(self, stage: Stage) -> None:
        super().__init__(stage)
        with contextlib.ExitStack() as stack:
            self._region = stage.standby = self._open(stack)
            self._stack = stack.pop_all()

    def close(self) -> None:
        self._stack.close()

    def judge(self, patience: float) -> list[Finding]:
        if not patience:
            return []
        # The link waits for half a minute before it gives up on a shard that has been emptied and stopped.
        began, node, link = time.monotonic(), self._region.node, self._region.link
        found = [Finding(BEHIND, "", "it has not caught up")]
        while found and time.monotonic() < began + patience + 30:
            if link.process.poll() is not None:
                return [Finding(EXITED, "", link.ending())]
            time.sleep(0.3)
            if int(node.cluster_info()["cluster_standby_lag_ms"]) / 1000 < time.monotonic() - began:
                with node.client(60) as client:
                    found = differences(stored_keys(client), stored_in(self.stage.fleet))
        return found

    def _open(self, stack: contextlib.ExitStack) -> Region:
        setup, admin, cluster = self.stage.site.setup, self.stage.site.admin, self.stage.cluster
        password = new_password()
        admin.on(cluster.members[0], "config", "set", "aof-retention-seconds", 3600)
        admin.on(cluster.members[0], "acl", "setuser", USER, "on", ">" + password, *RULES)
        await_true(lambda: all(node.call("ACL", "GETUSER", USER) for node in cluster.members), cluster.patience,
                   "a new user does not reach every node")
        node = stack.enter_context(launcher.Server(
            setup.binary, setup.folder / "standby", bind="127.0.0.1", cluster_bootstrap="yes", client_loops=1,
            cluster_databases=16, cluster_shared_state="yes", cluster_secret=new_password(), appendonly="yes",
            aof_retention_seconds=3600))
        tls = ["--source-" + word[2:] if word.startswith("--") else word for word in admin.tls]
        link = Program(["setpriv", "--pdeathsig=KILL", admin.program, "standby", addresses(cluster),
                        "127.0.0.1:%d" % node.port, "--source-user", USER, *tls],
                       setup.folder / "standby.log", admin.environment("") | {"SKEIN_SOURCE_AUTH": password})
        stack.callback(link.kill)
        await_true(lambda: "caught up" in link.output(), cluster.patience, "the standby's link does not start", 0.1)
        if self.stage.trial.seed % 2:  # The other checks must also hold without retention, which is the default.
            admin.on(cluster.members[0], "config", "set", "aof-retention-seconds", 0)
        return Region(node, link)
