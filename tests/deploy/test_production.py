"""Runs docs/production.md as written, on three Debian systems with their own systemd and network namespace."""

import contextlib
import json
import pathlib
import re
import shutil
import subprocess
from typing import Iterator

import pytest

from debian_root import Machine, booted, need, remove, run, within
from programs import ROOT
from support.waits import poll_until

PAGE = (ROOT / "docs" / "production.md").read_text(encoding="utf-8")
BLOCKS = dict(re.findall(r"^```\w+ (\S+)\n(.*?)^```", PAGE, re.MULTILINE | re.DOTALL))
ADDRESSES = ("10.0.0.1", "10.0.0.2", "10.0.0.3")
PATIENCE = 120


class Network:
    """A bridge in a namespace of its own, without a route out. Prometheus runs there too."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self._holder = stack.enter_context(subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"],
                                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        assert self._holder.stdout is not None and self._holder.stdout.readline(), "cannot create a network namespace"
        self.enter = ["nsenter", "--target", str(self._holder.pid), "--net"]
        self.ip("link set lo up", "link add hub up type bridge", "address add 10.0.0.100/24 dev hub")

    def ip(self, *lines: str) -> None:
        for line in lines:
            run(*self.enter, "ip", *line.split())

    def attach(self, machine: Machine, address: str) -> None:
        self.ip("link add to%s up master hub type veth peer name eth0 netns %s" % (address, machine.pid))
        for line in ("address add %s/24 dev eth0" % address, "link set eth0 up"):
            run("nsenter", "--target", machine.pid, "--net", "ip", *line.split())


@pytest.fixture
def network() -> Iterator[Network]:
    with contextlib.ExitStack() as stack:
        yield Network(stack)


@pytest.fixture
def hosts(system: pathlib.Path, network: Network, packages: dict[str, pathlib.Path],
          tmp_path: pathlib.Path) -> Iterator[dict[str, Machine]]:
    """Each has its files in /srv/setup. It cannot download, so only the package's dependencies are installed."""
    need("systemd-nspawn", "systemd-container")
    need("prometheus", "prometheus")
    within(system, "apt-get", "-y", "install", "--no-install-recommends", "systemd", "systemd-sysv", "redis-tools")
    within(system, "dpkg", "--purge", "skein")
    run("bash", "-ec", BLOCKS["once"], cwd=tmp_path)
    with contextlib.ExitStack() as stack:
        machines = {}
        for number, address in enumerate(ADDRESSES):
            root = tmp_path / ("host%d" % number)
            run("cp", "-a", system, root)
            stack.callback(remove, root)
            shutil.copy(packages["deb"], shutil.copytree(tmp_path / address, root / "srv/setup"))
            machines[address] = stack.enter_context(booted(root))
            network.attach(machines[address], address)
        yield machines


def shell(host: Machine, script: str) -> str:
    return host("bash", "-ec", "cd /srv/setup\n" + BLOCKS["login"] + script)


def cli(host: Machine, command: str) -> str:
    return shell(host, "timeout 5 redis-cli -c $tls %s || true" % command).strip()


def await_clean_doctor(hosts: dict[str, Machine]) -> None:
    def findings() -> list[dict[str, str]]:
        return [one for host in hosts.values() for one in json.loads(cli(host, "--json CLUSTER DOCTOR"))]

    poll_until(lambda: not findings(), PATIENCE, findings, interval=0.5)


def check_monitoring(network: Network, host: Machine, folder: pathlib.Path) -> None:
    (folder / "prometheus.yml").write_text(BLOCKS["prometheus"])
    (folder / "alerts.yaml").write_text(host("cat", re.findall(r"/usr/\S+/alerts.yaml", PAGE)[0]))
    query = [*network.enter, "promtool", "query", "instant", "http://127.0.0.1:9090", "sum(skein_doctor_healthy)"]
    with subprocess.Popen([*network.enter, "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data",
                           "--web.listen-address=127.0.0.1:9090", "--log.level=warn"], cwd=folder) as server:
        try:
            poll_until(lambda: b"=> 3 @" in subprocess.run(query, capture_output=True, check=False).stdout, PATIENCE,
                       interval=1)
        finally:
            server.terminate()


def lose_the_primarys_host(hosts: dict[str, Machine], network: Network) -> None:
    (lost,) = [address for address, host in hosts.items() if "role:master" in cli(host, "INFO replication")]
    other = next(host for address, host in hosts.items() if address != lost)
    assert shell(other, "redis-cli -c $tls -r 100 INCR counter").split()[-1] == "100"
    network.ip("link set to%s down" % lost)
    hosts[lost]("systemctl", "kill", "--signal=KILL", "--kill-whom=main", "skein")
    poll_until(lambda: cli(other, "SET after failover") == "OK", PATIENCE)
    assert cli(other, "GET counter") == "100"
    network.ip("link set to%s up" % lost)
    poll_until(lambda: "master_link_status:up" in cli(hosts[lost], "INFO replication"), PATIENCE, interval=0.5)


def test_the_production_example(hosts: dict[str, Machine], network: Network, tmp_path: pathlib.Path) -> None:
    assert list(BLOCKS) == ["once", "each-host", "login", "check", "prometheus", "grow", "second-shard"]
    assert PAGE.count("```") == 2 * len(BLOCKS)
    first = hosts[ADDRESSES[0]]
    for host in hosts.values():
        shell(host, BLOCKS["each-host"])
    await_clean_doctor(hosts)
    assert shell(first, BLOCKS["check"]).endswith("OK\n")
    assert "cluster_quorum_state:on" in cli(first, "CLUSTER INFO")
    assert "NOAUTH" in shell(first, "env -u REDISCLI_AUTH redis-cli $tls GET hello")
    console = [*network.enter, "curl", "-sS", "--noproxy", "*", "--cacert", tmp_path / "ca.crt",
               re.findall(r"`(https://\S+)`", PAGE)[0]]
    assert "log in" in run(*console)
    assert "<script" in run(*console, "--user", "default:" + (tmp_path / "password").read_text().strip())
    check_monitoring(network, first, tmp_path)

    lose_the_primarys_host(hosts, network)
    await_clean_doctor(hosts)

    shell(first, BLOCKS["grow"])
    for host in hosts.values():
        shell(host, BLOCKS["second-shard"])
    poll_until(lambda: "cluster_size:2" in cli(first, "CLUSTER INFO"), PATIENCE, interval=0.5)
    await_clean_doctor(hosts)
    assert [cli(first, "-p 6380 GET " + key) for key in ("hello", "counter", "after")] == ["world", "100", "failover"]

    assert "rm -r /var/lib/skein /var/lib/skein-b &&" in first("dpkg", "--purge", "skein")
    first("systemctl", "is-active", "skein@b", code=3)
