"""Starts and stops local servers (skein-node, redis-server, valkey-server) for tests, benchmarks and chaos runs.

SKEIN_LOOPS is the number of client loops of a skein-node whose directives do not choose one. SKEIN_FORCE_LOOPS
also replaces every choice other than 1, and spreads the clients over all loops.
"""

import contextlib
import os
import pathlib
import resource
import signal
import subprocess
from typing import Any, Callable, Mapping, Self

import ports
import process
import resp
import sanitizers

SLOTS = 16384
START_TIMEOUT = 30 * sanitizers.SLOWDOWN
REPLY_TIMEOUT = 10 * sanitizers.SLOWDOWN
CRASH_SIGNALS = {signal.SIGSEGV, signal.SIGABRT, signal.SIGBUS, signal.SIGILL, signal.SIGFPE, signal.SIGTRAP,
                 signal.SIGSYS, signal.SIGPIPE}

# Processes whose exit status take_crashes() has not examined yet.
_unchecked: dict["subprocess.Popen[bytes]", "Server"] = {}


class NotReady(AssertionError):
    """A server exited or did not reach the awaited state. The message ends with its log."""


def is_peer(binary: str) -> bool:
    """Whether the program's name is that of Redis or Valkey."""
    return os.path.basename(binary).startswith(("redis-", "valkey-"))


def arguments(directives: Mapping[str, Any]) -> list[str]:
    """Directives as command-line arguments. Names may use `_` for `-`; a list or tuple is several arguments."""
    words = []
    for name, value in directives.items():
        words += ["--" + name.replace("_", "-"), *map(str, value if isinstance(value, (list, tuple)) else [value])]
    return words


def _with_forced_loops(binary: str, directives: Mapping[str, Any]) -> Mapping[str, Any]:
    loops = os.environ.get("SKEIN_FORCE_LOOPS")
    named = {name.replace("_", "-"): value for name, value in directives.items()}
    if not loops or is_peer(binary) or str(named.get("client-loops")) == "1":
        return directives
    return {"clients-per-loop": 1, **named, "client-loops": loops}


def take_crashes() -> list[str]:
    """Describes each server of this process that has crashed unexpectedly since the last call."""
    crashes = []
    for child, server in list(_unchecked.items()):
        if child.poll() is None:
            continue
        del _unchecked[child]
        if -child.returncode in CRASH_SIGNALS and not server.expects_crash:
            crashes.append("the server in %s crashed with %s:\n%s" % (
                server.folder, signal.Signals(-child.returncode).name, server.log_text()[-6000:]))
    return crashes


class Server:
    """One server with its own folder and port. It can be restarted; its attributes apply to the next start.

    As a context manager it is started on entry and killed on exit.
    """

    def __init__(self, binary: str, folder: str | os.PathLike, port: int | None = None, **directives: Any) -> None:
        self.binary = binary
        self.folder = pathlib.Path(folder)
        self.folder.mkdir(parents=True, exist_ok=True)
        self.port = port or ports.reserve()
        self.directives = {"bind": "127.0.0.1", "port": self.port, "dir": str(self.folder), "save": "", **directives}
        if os.environ.get("SKEIN_LOOPS") and not is_peer(binary) and "client-loops" not in directives:
            self.directives.setdefault("client_loops", int(os.environ["SKEIN_LOOPS"]))
        self.environment: dict[str, str] = {}  # added to that of this process
        self.wrapper: list[str] = []  # a command that executes the server, such as taskset
        self.expects_crash = False
        self.process: Any = None  # the Popen of the latest start

    def __enter__(self) -> Self:
        try:
            return self.start()
        except BaseException:
            self.__exit__()
            raise

    def __exit__(self, *unused: object) -> None:
        self.clean_up()

    def command(self) -> list[str]:
        return [self.binary, *arguments(_with_forced_loops(self.binary, self.directives))]

    @property
    def log(self) -> pathlib.Path:
        """Standard output and standard error of all starts."""
        return self.folder / "node.log"

    def log_text(self) -> str:
        return self.log.read_text(encoding="utf-8", errors="replace") if self.log.exists() else ""

    def launch(self) -> Self:
        """Starts the process without waiting for it to answer."""
        assert not self.is_running(), "the server is already running"
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([*self.wrapper, *self.command()], cwd=self.folder, stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=subprocess.STDOUT, env=os.environ | self.environment)
        _unchecked[self.process] = self
        return self

    def start(self) -> Self:
        return self.launch().await_start()

    def await_start(self) -> Self:
        self.await_condition(lambda: self.call("PING") == b"PONG", "does not answer")
        return self

    def await_state(self, state: str, timeout: float = START_TIMEOUT) -> None:
        self.await_condition(lambda: self.cluster_info()["cluster_state"] == state,
                             "does not reach cluster_state:" + state, timeout)

    def await_condition(self, condition: Callable[[], object], failure: str, timeout: float = START_TIMEOUT,
                        interval: float = 0.02) -> None:
        """Polls, ignoring connection errors and error replies. Raises NotReady on timeout or if the server exits."""
        def holds() -> object:
            if self.process is not None and not self.is_running():
                raise NotReady("node %d ended with exit code %d:\n%s"
                               % (self.port, self.process.returncode, self.log_text()[-3000:]))
            with contextlib.suppress(OSError, resp.Error):
                return condition()
            return False

        if not process.wait_until(holds, timeout, interval):
            raise NotReady("node %d %s:\n%s" % (self.port, failure, self.log_text()[-3000:]))

    def take_all_slots(self) -> None:
        """Makes a running cluster node a cluster of one."""
        if self.cluster_info()["cluster_slots_assigned"] == "0":
            self.call("CLUSTER", "ADDSLOTSRANGE", 0, SLOTS - 1)
        self.await_state("ok")

    def client(self, timeout: float = REPLY_TIMEOUT) -> resp.Client:
        return resp.Client(self.port, timeout=timeout)

    def call(self, *words: Any) -> Any:
        with self.client() as client:
            return client.call(*words)

    def info(self, section: str = "everything") -> dict[str, str]:
        return resp.fields(self.call("INFO", section))

    def cluster_info(self) -> dict[str, str]:
        return resp.fields(self.call("CLUSTER", "INFO"))

    def node_id(self) -> str:
        return self.call("CLUSTER", "MYID").decode()

    def memory(self) -> int:
        """Resident bytes of the process."""
        with open("/proc/%d/statm" % self.process.pid, encoding="ascii") as file:
            return int(file.read().split()[1]) * resource.getpagesize()

    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def freeze(self) -> None:
        """Sends SIGSTOP and waits until all threads have stopped."""
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def kill(self) -> None:
        if sanitizers.is_aborting(self.process.pid):  # Let it finish the stack traces.
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.wait(30)
        self.process.kill()
        self.wait(60)

    def terminate(self, timeout: float = START_TIMEOUT) -> int:
        """Sends SIGTERM and returns the exit code."""
        self.process.terminate()
        return self.wait(timeout)

    def wait(self, timeout: float = START_TIMEOUT) -> int:
        return self.process.wait(timeout)

    def clean_up(self) -> None:
        if self.is_running():
            self.kill()
