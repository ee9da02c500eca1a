"""Runs docs/production.md as written, on three Debian systems with their own systemd and network namespace."""

import contextlib
import datetime
import json
import pathlib
import re
import shutil
import subprocess
import time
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
        return [one for host in hosts.values() for one in json.loads(cli(host, "--json CLUSTER DOCTOR") or "[{}]")]

    poll_until(lambda: not findings(), PATIENCE, findings, interval=0.5)


def check_monitoring(network: Network, host: Machine, folder: pathlib.Path) -> None:
    (folder / "prometheus.yml").write_text(BLOCKS["prometheus"])
    (folder / "alerts.yaml").write_text(host("cat", re.findall(r"/usr/\S+/alerts.yaml", PAGE)[0]))
    query = [*network.enter, "promtool", "query", "instant", "http://127.0.0.1:9090", "sum(skein_doctor_healthy)"]
    with subprocess.Popen([*network.enter, "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data",
                           "--web.listen-address=127.0.0.1:9090", "--log.level=warn"], cwd=folder) as server:
        try:
            poll_until(lambda: b"=> 6 @" in subprocess.run(query, capture_output=True, check=False).stdout, PATIENCE,
                       interval=1)
        finally:
            server.terminate()


def lose_a_primarys_host(hosts: dict[str, Machine], network: Network) -> None:
    first = hosts[ADDRESSES[0]]
    assert shell(first, "redis-cli -c $tls -r 100 INCR counter").split()[-1] == "100"
    slot = int(cli(first, "CLUSTER KEYSLOT counter"))
    (lost,) = [row[2][0] for row in json.loads(cli(first, "--json CLUSTER SLOTS")) if row[0] <= slot <= row[1]]
    other = next(host for address, host in hosts.items() if address != lost)
    network.ip("link set to%s down" % lost)
    hosts[lost]("systemctl", "kill", "--signal=KILL", "--kill-whom=main", "skein", "skein@b")
    poll_until(lambda: cli(other, "SET {counter}after failover") == "OK", PATIENCE)
    assert cli(other, "GET counter") == "100"
    network.ip("link set to%s up" % lost)


def check_archive(host: Machine) -> None:
    def reaches_past(moment: float) -> bool:
        listing = json.loads(shell(host, "skein-admin backups /var/backups/skein --json 2>/dev/null || true"))
        return any(datetime.datetime.fromisoformat(period["until"]).timestamp() > moment
                   for changes in listing.get("changes", ()) for period in changes["restorable"])

    now = time.time()
    poll_until(lambda: reaches_past(now), PATIENCE, interval=1)


def change_the_password(host: Machine) -> None:
    def reads(file: str) -> bool:
        return "world" in shell(host, "REDISCLI_AUTH=$(cat %s) redis-cli -h 10.0.0.3 -p 7380 $tls --user app "
                                      "GET app:hello 2>&1 || true" % file)

    shell(host, "cp app.password old.password\n" + BLOCKS["add-password"])
    assert reads("old.password") and reads("new.password")
    shell(host, BLOCKS["remove-password"])
    assert reads("app.password") and not reads("old.password")


def test_the_production_example(hosts: dict[str, Machine], network: Network, tmp_path: pathlib.Path) -> None:
    assert list(BLOCKS) == ["once", "each-host", "login", "users", "check", "follower", "prometheus",
                            "add-password", "remove-password", "renew", "grow", "fourth-shard"]
    assert PAGE.count("```") == 2 * len(BLOCKS)
    first = hosts[ADDRESSES[0]]
    for host in hosts.values():
        shell(host, BLOCKS["each-host"])
    poll_until(lambda: "state:active" in cli(first, "CLUSTER SHARED-STATE STATUS"), PATIENCE, interval=0.5)
    shell(first, BLOCKS["users"])
    await_clean_doctor(hosts)
    assert shell(first, BLOCKS["check"]).endswith("OK\nworld\n")
    assert "cluster_quorum_state:on" in cli(first, "CLUSTER INFO")
    assert "NOAUTH" in shell(first, "env -u REDISCLI_AUTH redis-cli $tls GET app:hello")
    console = [*network.enter, "curl", "-sS", "--noproxy", "*", "--cacert", tmp_path / "ca.crt",
               re.findall(r"`(https://\S+)`", PAGE)[0]]
    assert "<script" in run(*console)
    data = [*console[:-1], "--write-out", "%{http_code}", console[-1] + "/cluster.json"]
    assert run(*data).endswith("401")
    assert run(*data, "--user", "default:" + (tmp_path / "default.password").read_text().strip()).endswith("200")
    shell(first, BLOCKS["follower"])
    check_archive(first)
    check_monitoring(network, first, tmp_path)
    change_the_password(first)
    shell(first, BLOCKS["renew"])

    lose_a_primarys_host(hosts, network)
    await_clean_doctor(hosts)

    shell(first, BLOCKS["grow"])
    for address in ADDRESSES[:2]:
        shell(hosts[address], BLOCKS["fourth-shard"])
    poll_until(lambda: "cluster_size:4" in cli(first, "CLUSTER INFO"), PATIENCE, interval=0.5)
    await_clean_doctor(hosts)
    assert [cli(first, "-p 7381 GET " + key) for key in ("app:hello", "counter", "{counter}after")] == [
        "world", "100", "failover"]
    check_archive(first)

    first("systemctl", "stop", "skein-archive")
    assert "rm -r /var/lib/skein /var/lib/skein-b /var/lib/skein-c &&" in first("dpkg", "--purge", "skein")
    first("systemctl", "is-active", "skein@b", code=3)
