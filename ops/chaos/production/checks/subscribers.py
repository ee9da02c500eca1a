"""A subscriber on either port gets every message once and in order, or is disconnected."""

import resp
from judge.history import Finding
from messaging import Messaging
from node import Node
from production.plugins import Check
from production.stage import Stage
from trials import lasting


class _OnBothPorts(Messaging):
    interval = 0.5
    scripts = False  # On proxy-port they publish on another node, whose failure loses messages without notice.
    channel_seconds = 3

    def _connect(self, node: Node) -> resp.Client:
        return self._fleet.connect(node, 10, self._fleet.through_proxy())


class Subscribers(Check):
    def __init__(self, stage: Stage) -> None:
        super().__init__(stage)
        self._messaging = _OnBothPorts(stage.cluster, stage.load.prefix, stage.trial.seed, stage.cluster.machines)
        self._messaging.start()

    def after_step(self) -> list[Finding]:
        self._messaging.admit_members()
        return []

    def judge(self, patience: float) -> list[Finding]:
        self._messaging.stop()
        return lasting(self._messaging.check, patience) if patience else []

    def close(self) -> None:
        self._messaging.close()
