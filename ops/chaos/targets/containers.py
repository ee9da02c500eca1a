"""Target: a running cluster with one node a container, under podman or docker."""

import argparse
import os
import shlex
import shutil
from typing import Any

from errors import CannotRun, Unexpected, await_true
from fleet import Fleet
from needs import Need
from node import Access, Node
from targets import net, running, tool


class Container(Node):
    def __init__(self, engine: list[str], name: str, port: int, access: Access) -> None:
        super().__init__(name, ("", port), access)
        self._engine, self._port = engine, port
        self._locate()

    def inspect(self) -> dict[str, Any]:
        return tool.run_json(*self._engine, "container", "inspect", self.name)[0]

    def end(self, clean: bool) -> None:
        # `stop` and `kill` keep a restart policy from starting it again, which `kill --signal TERM` does not.
        tool.run(*self._engine, *(("stop", "-t", 60) if clean else ("kill",)), self.name)

    def await_end(self, clean: bool) -> None:
        await_true(lambda: not self.inspect()["State"]["Running"], 60, "%s does not exit" % self)
        if clean and (code := self.inspect()["State"]["ExitCode"]):
            raise Unexpected("%s stopped with exit code %d" % (self, code))

    def start(self) -> None:
        tool.run(*self._engine, "start", self.name)
        self._locate()

    def freeze(self, frozen: bool) -> None:
        if self.inspect()["State"]["Paused"] != frozen:
            tool.run(*self._engine, "pause" if frozen else "unpause", self.name)

    def in_network(self, *words: str, text: str = "") -> str:
        """Runs a program of this machine in the container's network namespace."""
        return tool.run("nsenter", "--net=" + self._namespace, *words, text=text)

    def can_be_cut(self) -> bool:
        """Only in a namespace that is the container's alone: a remote engine names processes of another machine."""
        try:
            return (bool(self.host) and not os.path.samefile(self._namespace, "/proc/self/ns/net")
                    and " %s/" % self.host in self.in_network("ip", "-o", "address"))
        except (OSError, CannotRun):
            return False

    def _locate(self) -> None:
        """It may have another address after each start. A published port reaches it where its address does not."""
        state = self.inspect()
        if not state["State"]["Running"]:
            raise CannotRun("container %s is not running" % self)
        settings = state["NetworkSettings"]
        self._namespace = "/proc/%d/ns/net" % state["State"]["Pid"]
        self.host = next((one["IPAddress"] for one in (settings.get("Networks") or {}).values()), "")
        published = (settings.get("Ports") or {}).get("%d/tcp" % self._port)
        if published:
            host = published[0]["HostIp"]
            self.address = ("127.0.0.1" if host in ("", "0.0.0.0", "::") else host, int(published[0]["HostPort"]))
        elif self.host or state["HostConfig"]["NetworkMode"] == "host":
            self.address = (self.host or "127.0.0.1", self._port)
        else:
            raise CannotRun("container %s has no address, and does not publish port %d" % (self, self._port))


class Routes(net.Blackholes):
    def ip(self, node: Node, *lines: str) -> None:
        assert isinstance(node, Container)
        node.in_network("ip", "-batch", "-", text="".join(line + "\n" for line in lines))

    def host(self, node: Node) -> str:
        assert isinstance(node, Container)
        return node.host


def open_fleet(options: argparse.Namespace) -> Fleet:
    engine = shlex.split(options.engine or ("podman" if shutil.which("podman") else "docker"))
    access = running.access_of(options)
    nodes = [Container(engine, name, port or options.port, access) for name, port in options.containers]
    fleet = running.adopt("containers of %s" % os.path.basename(engine[0]), nodes, Routes(),
                          {Need.KILL, Need.STOP, Need.STAY_DOWN, Need.FREEZE, Need.CUT}, options)
    if any(node.inspect()["HostConfig"].get("AutoRemove") for node in nodes):
        fleet.lacks[Need.KILL] = fleet.lacks[Need.STOP] = "containers that were started without --rm"
    if not all(node.can_be_cut() and node.myself().address[0] == node.host for node in nodes):
        fleet.lacks[Need.CUT] = "root, nsenter, iproute2, and local containers that announce their own addresses"
        fleet.lacks[Need.ISOLATE] = fleet.lacks[Need.CUT]
    return fleet
