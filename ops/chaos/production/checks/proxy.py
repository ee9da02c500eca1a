"""In a healthy cluster, the proxy-port of every member reaches every shard.

The clients of the load tolerate errors, so their history is linearizable even if that port serves nothing.
"""

from errors import NO_ANSWER
from judge.history import Finding
from production.plugins import Check
from trials import lasting

FAILS = "proxy-port fails"


class Proxy(Check):
    timed = (FAILS,)

    def judge(self, patience: float) -> list[Finding]:
        return lasting(self._look, patience) if patience else []

    def _look(self) -> list[Finding]:
        cluster, found = self.stage.cluster, []
        for node in cluster.members:
            try:
                with cluster.connect(node, 10, proxy=True) as client:
                    for key in self.stage.load.shared.keys:
                        client.call("STRLEN", key.key)
            except NO_ANSWER as error:
                found.append(Finding(FAILS, str(node), str(error)))
        return found
