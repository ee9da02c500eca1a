"""A server that the harness starts on this machine, with a disk and a clock that it can disturb."""

import dataclasses
import os
import pathlib
import random
import shutil
import signal
import struct
import subprocess
import threading

import faulty_disk
import launcher
from errors import Unexpected
from node import Node
from targets import power
from targets.certificates import Authority
from targets.net import BUS_PORT, PORT, Loopback


@dataclasses.dataclass
class Setup:
    """What the nodes of a local fleet have in common."""

    folder: pathlib.Path
    net: Loopback
    binary: str  # the one under test
    first_binary: str  # that of --upgrade-from, or the same
    skein: bool
    directives: dict[str, object]
    preload: list[str]
    authority: Authority | None  # with it, the bus speaks TLS


class LocalNode(Node):
    def __init__(self, setup: Setup, index: int, binary: str) -> None:
        super().__init__("node-%d" % index, ("", 0))
        self.setup = setup
        self.binary = binary  # of its next start
        self.directives: dict[str, object] = {}  # at its next start, these override all others
        self.wrapper: list[str] = []  # a command that executes it at its next start, such as prlimit
        self.folder = setup.folder / self.name
        self._server = launcher.Server(binary, self.folder, PORT)
        preload = " ".join([os.environ.get("LD_PRELOAD", ""), *setup.preload]).strip()
        self._disk = faulty_disk.Disk(preload, "%s/" % self.folder, self.folder / "disk")
        self._server.environment = {**self._disk.environment(), "SKEIN_CLOCK_CONTROL": str(self.folder / "clock"),
                                    "SKEIN_POWER_CONTROL": str(self.folder / "power")}
        self._trust = setup.authority.issue(self.name) if setup.authority else {}
        self._certificate_lock = threading.Lock()
        self._starting = False  # it may be reading its certificate, which nobody changes meanwhile
        (self.folder / "clock").write_bytes(bytes(8))
        setup.net.place(self)

    @property
    def pid(self) -> int:
        """0 unless it runs."""
        return self._server.process.pid if self._server.is_running() else 0

    @property
    def exit_code(self) -> int | None:
        return self._server.process.poll()

    def start(self) -> None:
        if self.pid:
            return
        host, port = self.address
        directives = {**self.setup.directives, "bind": host, "port": port, "dir": self.folder, **self._trust}
        if self.witness:
            directives["cluster-witness"] = "yes"
        if self.announced != host or not self.setup.skein:
            directives.update({"cluster-announce-ip": self.announced, "replica-announce-ip": self.announced})
        if not self.setup.skein:
            directives["bind-source-addr"] = host
        if self.setup.net.ANNOUNCED_PORT != port:
            directives.update({"cluster-announce-port": self.setup.net.ANNOUNCED_PORT,
                               "cluster-announce-bus-port": BUS_PORT})
        self._server.binary, self._server.directives = self.binary, directives | self.directives
        self._server.wrapper = self.setup.net.wrap(self, self.setup.folder / "hosts") + self.wrapper
        with self._certificate_lock:
            self._starting = True
        self._server.launch()

    def serves(self) -> bool:
        if self.crash():
            raise Unexpected(self.crash())
        return super().serves()

    def await_start(self) -> None:
        super().await_start()
        self._starting = False

    def crash(self) -> str:
        if self._server.process is None or self.pid:
            return ""
        return "%s exited with code %d:\n%s" % (self, self._server.process.returncode, self.log_text()[-2000:])

    def log_text(self) -> str:
        return self._server.log_text()

    def end(self, clean: bool) -> None:
        self._signal(signal.SIGTERM if clean else signal.SIGKILL)

    def await_end(self, clean: bool) -> None:
        try:
            code = self._server.wait(60)
        except subprocess.TimeoutExpired:
            raise Unexpected("%s does not exit" % self) from None
        if code != (0 if clean else -signal.SIGKILL):
            raise Unexpected(self.crash())

    def freeze(self, frozen: bool) -> None:
        self._signal(signal.SIGSTOP if frozen else signal.SIGCONT)

    def await_frozen(self) -> None:
        """Sends SIGSTOP, and waits until all its threads have stopped."""
        self._server.freeze()

    def close(self) -> None:
        self._server.clean_up()

    def delete_data(self) -> None:
        """Deletes the keys of a stopped node. It keeps its ID, role and slots."""
        if (self.folder / "appendonlydir").exists():
            shutil.rmtree(self.folder / "appendonlydir")
        (self.folder / "dump.rdb").unlink(missing_ok=True)

    def wipe(self) -> None:
        """Deletes the data and the cluster state of a stopped node. It starts again as a new node."""
        self.delete_data()
        for path in self.folder.glob("nodes.conf*"):
            path.unlink()
        self.id = ""

    def stall_syncs(self) -> None:
        """Until drop_unsynced()."""
        (self.folder / "power").touch()

    def drop_unsynced(self, chance: random.Random) -> int:
        """Leaves the files of a killed node as a power loss would. Returns the number of bytes lost."""
        (self.folder / "power").unlink()
        spared = [self._server.log, self._disk.control, self.folder / "clock"]
        if not self.setup.skein:  # Redis does not always sync it before the rename, and would not start again.
            spared.append(self.folder / "nodes.conf")
        dropped = power.drop_unsynced(
            [path for path in sorted(self.folder.rglob("*")) if path.is_file() and path not in spared], chance)
        power.change_boot(self.folder)
        return dropped

    def set_disk(self, *lines: str) -> None:
        """Lines for faulty_disk.c; none: the disk is sound."""
        self._disk.set(*lines)

    def set_clock(self, ahead_seconds: int) -> None:
        with open(self.folder / "clock", "r+b") as file:  # in place: the node has it mapped
            file.write(struct.pack("q", ahead_seconds))

    def renew_certificate(self) -> bool:
        """New files, which the node is told to read; False if it does not run at this moment."""
        assert self.setup.authority is not None
        with self._certificate_lock:
            if self._starting or not self.pid:
                return False
            self.call("CONFIG", "SET", "tls-cert-file", str(self.setup.authority.issue(self.name)["tls-cert-file"]))
            return True

    def _signal(self, number: int) -> None:
        self._server.process.send_signal(number)


def local(node: Node) -> LocalNode:
    """For faults and checks that need a local fleet."""
    assert isinstance(node, LocalNode)
    return node
