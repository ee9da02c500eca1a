"""Client libraries that run in their own processes against a cluster with replicas."""

import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

import pytest

from support import clusters, harness
from support.replicas import linked, replication
from support.waits import await_that

FOLDER = harness.ROOT / "tests" / "e2e"
CLIENTS = {
    "python3-redis": ["/usr/bin/python3", FOLDER / "python" / "traffic.py"],
    "ioredis": ["node", FOLDER / "js" / "traffic.js", "ioredis"],
    "glide": ["node", FOLDER / "js" / "traffic.js", "glide"],
}
PATIENCE = 60


class Client:
    """One client's process (traffic.py says how it is spoken to)."""

    def __init__(self, name, program, ports, folder):
        self.name = name
        self.log = open(folder / (name + ".log"), "wb")
        self.process = subprocess.Popen([*map(str, program), *map(str, ports)], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, stderr=self.log, text=True, bufsize=1)

    def seen(self):
        self.process.stdin.write("?\n")
        while True:
            line = self.process.stdout.readline()
            assert line, "%s has ended with exit code %s: see %s" % (self.name, self.process.wait(10), self.log.name)
            if line.startswith("{"):
                return json.loads(line)
            self.log.write(line.encode())  # GLIDE's own log

    def close(self):
        with contextlib.suppress(BrokenPipeError):  # the client has already exited
            self.process.stdin.close()
        try:
            self.process.wait(5)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait(10)
        self.process.stdout.close()
        self.log.close()


class Groups:
    """Three primaries with a replica each, and every client at work."""

    def __init__(self, nodes, clients):
        self.nodes, self.clients = nodes, clients

    def pair(self, index):
        """(primary, replica) of the group with these slots, by their order."""
        one, other = self.nodes[index], self.nodes[index + 3]
        return (one, other) if one.call("ROLE")[0] == b"master" else (other, one)

    def await_whole(self):
        for node in self.nodes:
            await_that(lambda: node.cluster_info()["cluster_state"] == "ok" and
                       (replication(node)["role"] == "master" or linked(node)),
                       lambda: "%s\n%s" % (replication(node), node.log_text()[-3000:]), PATIENCE)

    def await_work(self, count=20):
        """Every key of every client has been written so often from now on."""
        for client in self.clients:
            goal = [done + count for done in client.seen()["written"]]
            await_that(lambda: all(done >= wanted for done, wanted in zip(client.seen()["written"], goal)),
                       lambda: "%s does not get on: %s" % (client.name, client.seen()), PATIENCE)

    def errors(self):
        return {client.name: client.seen()["errors"] for client in self.clients}

    def assert_nothing_seen(self):
        for client in self.clients:
            seen = client.seen()
            assert seen["errors"] == 0 and seen["lost"] == [], (client.name, seen)


@pytest.fixture
def in_memory():
    """A folder whose disk nobody else keeps busy: an election by hand has seconds for its votes to be synced."""
    folder = pathlib.Path(tempfile.mkdtemp(prefix="skein-e2e-", dir="/dev/shm" if os.access("/dev/shm", os.W_OK) else None))
    yield folder
    shutil.rmtree(folder)


@pytest.fixture(params=[(15000, CLIENTS)])
def groups(request, in_memory, tmp_path):
    """With a node timeout, and these clients at work."""
    timeout, programs = request.param
    nodes = [harness.Node(in_memory / ("node-%d" % index), client_loops=2, storage_shards=2, appendonly="yes",
                          cluster_node_timeout=timeout) for index in range(6)]
    clients = []
    try:
        yield at_work(nodes, clients, programs, tmp_path)
    finally:
        for one in clients:
            one.close()
        for node in nodes:
            node.clean_up()


def at_work(nodes, clients, programs, folder):
    made = Groups(clusters.form(nodes, "PPP012"), clients)
    made.await_whole()
    for name, program in programs.items():
        clients.append(Client(name, program, [node.port for node in nodes], folder))
    made.await_work()
    return made
