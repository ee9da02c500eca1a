"""No revoked login works: neither on a new connection nor on an existing one, on any node or port.

A node that is cut off or has just restarted may accept such a login until it has caught up. So clients keep trying
during the faults, and whatever they got must have ended when the cluster has recovered.
"""

import base64
import concurrent.futures
import contextlib
import threading
from typing import Iterator

import resp
from errors import NO_ANSWER
from judge.history import Finding
from production import https
from production.cluster import CLIENT_PORTS, Login, Machine
from production.plugins import Check
from production.stage import Session, Stage
from targets import net
from trials import lasting

WORKS, LASTS = "revoked login works", "revoked session lasts"
_INTERVAL = 0.3  # between two looks for a process that has started
_RETRY_SECONDS = 1
_TIMEOUT = 10


def _place(node: Machine, port: int) -> str:
    return "the %s of %s" % ("ordinary port" if port == net.PORT else "proxy-port", node)


def _logs_in(client: resp.Client, login: Login) -> bool:
    return client.pipeline([("AUTH", *login)]) == [b"OK"]


def _is_logged_in(session: Session) -> bool:
    try:
        reply, = session.client.pipeline([("ACL", "WHOAMI")])
    except (ConnectionError, TimeoutError):
        session.client.close()
        return False
    return not isinstance(reply, resp.Error) or reply.code == "NOPERM"


class Logins(Check):
    def __init__(self, stage: Stage) -> None:
        super().__init__(stage)
        self._closed = threading.Event()
        self._failed = False
        self._threads = concurrent.futures.ThreadPoolExecutor(len(stage.cluster.machines) * len(CLIENT_PORTS))
        self._running = [self._threads.submit(self._keep_trying, node, port)
                         for node in stage.cluster.machines for port in CLIENT_PORTS]

    def after_step(self) -> list[Finding]:
        if self._failed or not self.stage.revoked:
            return []
        found = lasting(self._look, 2 * self.stage.fleet.timeout + 2)
        self._failed = any(one.kind in (WORKS, LASTS) for one in found)
        return found

    def judge(self, patience: float) -> list[Finding]:
        self._closed.set()  # The doctor rightly reports clients that keep trying a wrong password.
        return self.after_step()

    def close(self) -> None:
        self._closed.set()
        self._threads.shutdown()
        for session in self.stage.sessions:
            session.client.close()
        for client in self._running:
            client.result()

    def _look(self) -> list[Finding]:
        stage, found = self.stage, []
        for node in (node for node in stage.cluster.members if node.pid):
            try:
                for login, reason in stage.revoked.items():
                    for place in self._accepting(node, login):
                        found.append(Finding(WORKS, reason, place + " accepts it"))
            except NO_ANSWER as error:
                found.append(Finding("unreadable", str(node), str(error)))
        return found + [
            Finding(LASTS, stage.revoked[one.login], "a client of %s is still logged in" % _place(one.node, one.port))
            for one in list(stage.sessions)
            if one.login in stage.revoked and one.node in stage.fleet.nodes and _is_logged_in(one)]

    @staticmethod
    def _accepting(node: Machine, login: Login) -> Iterator[str]:
        for port in CLIENT_PORTS:
            with node.connect(port, _TIMEOUT) as client:
                if _logs_in(client, login):
                    yield _place(node, port)
        header = {"Authorization": "Basic " + base64.b64encode(":".join(login).encode()).decode()}
        with contextlib.closing(https.Client(node, _TIMEOUT)) as console:
            if console.get("/cluster.json", header)[0] == 200:
                yield "the console of %s" % node

    def _keep_trying(self, node: Machine, port: int) -> None:
        """Keeps the first session that each revoked login gets from each process."""
        stage, got = self.stage, set()
        while not self._closed.wait(_INTERVAL):
            pid = node.pid
            if not pid or all((login, pid) in got for login in list(stage.revoked)):
                continue
            with contextlib.suppress(*NO_ANSWER), contextlib.ExitStack() as stack:
                client = stack.enter_context(node.connect(port, _TIMEOUT))
                while not self._closed.is_set():
                    wanted = (login for login in list(stage.revoked) if (login, pid) not in got)
                    if login := next((login for login in wanted if _logs_in(client, login)), None):
                        stage.note("%s admits %s" % (_place(node, port), stage.revoked[login]))
                        stage.sessions.append(Session(node, port, login, client))
                        got.add((login, pid))
                        stack.pop_all()
                        break
                    self._closed.wait(_RETRY_SECONDS)
