"""Faults on a running cluster, caused by the user's shell commands.

Every command's effect is verified. One that fails or has no effect raises CannotRun: the cluster is not to blame.
"""

import argparse
import contextlib
import os
import signal
import subprocess
import tempfile
import time
from typing import Callable, Sequence

import resp
from errors import NO_ANSWER, CannotRun, Unexpected, await_true
from needs import Need
from node import Access, Address, Node, Row
from targets.net import Network
from undo import uninterrupted

# Each has an option --NAME-command.
ACTIONS = {"kill": "kill a node, as SIGKILL does", "stop": "shut a node down, as SIGTERM does",
           "start": "start a node with its data and address, and return", "pause": "pause a node, as SIGSTOP does",
           "resume": "resume a paused node", "isolate": "block all traffic between a node and the other nodes",
           "reconnect": "end the isolation of a node"}
UNDONE_BY = {"kill": "start", "stop": "start", "pause": "resume", "isolate": "reconnect"}
_OFFERS = {"kill": Need.KILL, "stop": Need.STOP, "start": Need.STAY_DOWN, "pause": Need.FREEZE, "isolate": Need.ISOLATE}
_PROBE_SECONDS = 0.5
_OUTPUT_BYTES = 2000


def given(options: argparse.Namespace) -> dict[str, str]:
    return {action: text for action in ACTIONS if (text := getattr(options, action + "_command"))}


def offers(options: argparse.Namespace) -> set[Need]:
    return {_OFFERS[action] for action in given(options) if action in _OFFERS}


class _Invocation:
    """A running command. It has its own session, so that Ctrl-C does not interrupt it."""

    def __init__(self, name: str, text: str, variables: dict[str, str], seconds: float) -> None:
        self._name, self._deadline = name, time.monotonic() + seconds
        self._output = tempfile.TemporaryFile()  # A server that the command starts would keep a pipe open.
        self._process = subprocess.Popen(["/bin/sh", "-c", text], stdin=subprocess.DEVNULL, stdout=self._output,
                                         stderr=subprocess.STDOUT, env=os.environ | variables, start_new_session=True)

    def wait(self) -> None:
        with self._output:
            try:
                if self._process.wait(max(0, self._deadline - time.monotonic())) == 0:
                    return
                failure = "exited with code %d" % self._process.returncode
            except subprocess.TimeoutExpired:
                os.killpg(self._process.pid, signal.SIGKILL)
                self._process.wait()
                failure = "did not finish within --command-timeout"
            end = os.pread(self._output.fileno(), _OUTPUT_BYTES, max(0, self._output.tell() - _OUTPUT_BYTES))
        raise CannotRun(("%s %s\n%s" % (self._name, failure, end.decode(errors="replace"))).strip())


class CommandNode(Node):
    """Main thread only, apart from RESP calls. Commands that stop or start several nodes run concurrently."""

    START_SECONDS = 600  # to load its data

    def __init__(self, address: Address, access: Access, row: Row, peers: Sequence[Row],
                 options: argparse.Namespace) -> None:
        super().__init__("%s:%d" % address, address, access)
        self._commands, self._seconds = given(options), options.command_timeout
        # The servers supply these values, so they never become part of the command's text.
        self._variables = {"NODE_ID": row.id, "NODE_HOST": row.address[0] or address[0],
                           "NODE_PORT": str(row.address[1]), "NODE_BUS_PORT": str(row.bus_port),
                           "PEER_HOSTS": " ".join(sorted({peer.address[0] for peer in peers}))}
        self._pending: _Invocation | None = None
        self._stopped_run = ""  # the run_id of the process that was told to end
        self._down = False
        self._starting = False  # The clean-up after Ctrl-C then waits for that start instead of running a second one.

    def run(self, action: str) -> None:
        self._launch(action)
        self._finish()

    def expect(self, action: str, effect: Callable[[], object], complaint: str, extra_seconds: float = 0) -> None:
        try:
            await_true(effect, self._seconds + extra_seconds, complaint, 0.05)
        except Unexpected as error:
            raise CannotRun("--%s-command for %s succeeded, but %s" % (action, self, error)) from None

    def end(self, clean: bool) -> None:
        self._stopped_run = self.info("server")["run_id"]
        self._launch("stop" if clean else "kill")

    def await_end(self, clean: bool) -> None:
        self._finish()
        self.expect("stop" if clean else "kill", lambda: self._run_id() != self._stopped_run,
                    "the node is still running")
        self._down = True

    def check_fault(self) -> None:
        if self._down and self._run_id():
            raise CannotRun("%s returned before --start-command: --kill-command and --stop-command must prevent an "
                            "automatic restart" % self)

    def start(self) -> None:
        if self._starting:
            return
        if self._pending:  # The command for another node failed while this one was being stopped.
            with contextlib.suppress(CannotRun):
                self.await_end(clean=False)
        self._down = False
        if not self._run_id():
            self._launch("start")
            self._starting = True

    def await_start(self) -> None:
        try:
            with uninterrupted():
                self._finish()
            self.expect("start", self._run_id, "the node is not reachable: check the command and the node's log")
        except CannotRun:
            self._starting = False
            raise
        self._starting = False
        super().await_start()

    def freeze(self, frozen: bool) -> None:
        action = "pause" if frozen else "resume"
        self.run(action)
        self.expect(action, lambda: bool(self._run_id()) != frozen,
                    "the node still replies" if frozen else "the node does not reply")

    def _run_id(self) -> str:
        """Empty if the node does not reply."""
        try:
            with self.client(_PROBE_SECONDS) as client:
                return resp.fields(client.call("INFO", "server"))["run_id"]
        except NO_ANSWER:
            return ""

    def _launch(self, action: str) -> None:
        self._pending = _Invocation("--%s-command for %s" % (action, self), self._commands[action], self._variables,
                                    self._seconds)

    def _finish(self) -> None:
        pending, self._pending = self._pending, None
        if pending:
            pending.wait()


class CommandNetwork(Network):
    """`timeout`: cluster-node-timeout in seconds."""

    SPARES_CLIENTS = False

    def __init__(self, timeout: float) -> None:
        self._timeout = timeout
        self._isolated: dict[CommandNode, Sequence[Node]] = {}

    def isolate(self, node: Node, others: Sequence[Node]) -> None:
        assert isinstance(node, CommandNode)
        self._isolated[node] = others
        node.run("isolate")
        node.expect("isolate", lambda: not any(_reaches(other, node) for other in others),
                    "other nodes still reach the node", 2 * self._timeout)

    def heal(self) -> None:
        for node, others in list(self._isolated.items()):
            node.run("reconnect")
            node.expect("reconnect", lambda: any(_reaches(other, node) for other in others),
                        "no other node reaches the node", 4 * self._timeout)
            del self._isolated[node]


def _reaches(observer: Node, node: Node) -> bool:
    return not observer.view()[node.id].flags & {"fail", "fail?"}
