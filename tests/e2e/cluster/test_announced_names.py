"""What a node is told to say of itself: refused where no peer could read it, and never the end of its identity."""

import shutil
import struct
import subprocess

import pytest

import resp
from support import harness
from support.waits import poll_until

BAD = ["n2.example:7000", "a b", "zürich", "x" * 300]


def check_config(node, *words):
    done = subprocess.run(node.command() + [*words, "--check-config"], capture_output=True, text=True, check=False,
                          cwd=node.folder)
    return done.returncode, done.stdout + done.stderr


@pytest.mark.slow
def test_names_that_no_peer_could_read_are_refused_at_every_gate(make_node):
    node = make_node(cluster_bootstrap="yes").start()
    identity = node.node_id()
    for name in BAD:
        for directive in ("cluster-announce-hostname", "cluster-announce-human-nodename", "cluster-announce-ip"):
            if (name, directive) == (BAD[0], "cluster-announce-human-nodename"):
                continue  # a good one there
            with pytest.raises(resp.Error) as caught:
                node.call("CONFIG", "SET", directive, name)
            assert directive in str(caught.value)
            assert node.call("CONFIG", "GET", directive)[1] == b""
            new = make_node()
            code, said = check_config(new, "--" + directive, name)
            assert (code, directive in said) == (2, True), said
            started = subprocess.run(new.command() + ["--" + directive, name], capture_output=True, text=True,
                                     check=False, timeout=30, cwd=new.folder)
            assert (started.returncode, directive in started.stderr) == (2, True), started.stderr
    assert node.call("CONFIG", "SET", "cluster-announce-hostname", "n2.example") == b"OK"
    for _ in range(2):
        node.terminate()
        node.start()
        assert node.node_id() == identity
        assert node.cluster_info()["cluster_slots_assigned"] == "16384"


# ---- nodes.conf by its bytes (bus/STATE_FORMAT.md) -------------------------------------------------------------------

def varint(data, at):
    value = shift = 0
    while True:
        value |= (data[at] & 127) << shift
        at, shift = at + 1, shift + 7
        if data[at - 1] < 128:
            return value, at


def number(value):
    out = b""
    while value > 127:
        out, value = out + bytes([value & 127 | 128]), value >> 7
    return out + bytes([value])


def fields(message):
    """(number, wire type, payload) of each; payloads of numbers as they are written."""
    at, found = 0, []
    while at < len(message):
        tag, at = varint(message, at)
        start = at
        value, at = (0, at + 8) if tag & 7 == 1 else varint(message, at)
        if tag & 7 == 2:
            start, at = at, at + value
        found.append((tag >> 3, tag & 7, message[start:at]))
    return found


def encode(found):
    return b"".join(number(field << 3 | kind) + (number(len(payload)) if kind == 2 else b"") + payload
                    for field, kind, payload in found)


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def change_state(node, change):
    path = node.folder / "nodes.conf"
    data = path.read_bytes()
    payload = encode(change(fields(data[28:])))
    head = data[:20] + struct.pack("<I", len(payload))
    path.write_bytes(head + struct.pack("<I", crc32c(head + payload)) + payload)


def as_the_first_release(name):
    """As it wrote the state of a node with this host name and this name, which it took without a look."""
    def change(state):
        text = name.encode()
        return [(field, kind, encode([one for one in fields(payload) if one[0] not in (6, 18)]
                                     + [(6, 2, text), (18, 2, text)]) if field == 2 else payload)
                for field, kind, payload in state if field != 14]
    return change


@pytest.mark.slow
@pytest.mark.parametrize("name", BAD, ids=["port", "blank", "umlaut", "long"])
def test_a_node_with_a_name_of_the_first_release_stays_itself(make_node, name):
    node = make_node(cluster_bootstrap="yes").start()
    identity = node.node_id()
    node.terminate()
    change_state(node, as_the_first_release(name))
    node.directives["cluster_announce_hostname"] = name
    assert check_config(node)[0] == 0
    for _ in range(3):
        node.start()
        assert node.node_id() == identity
        assert node.cluster_info()["cluster_slots_assigned"] == "16384"
        assert node.call("CONFIG", "GET", "cluster-announce-hostname")[1] == b""
        assert "is ignored because" in node.log_text()
        node.terminate()
    # And others can read what it says.
    node.start()
    other = make_node().start()
    other.call("CLUSTER", "MEET", "127.0.0.1", node.port)
    poll_until(lambda: other.cluster_info()["cluster_known_nodes"] == "2", 20, other.log_text)


def test_a_folder_of_the_first_release_keeps_its_identity(make_node):
    """Written by that release, started with --cluster-announce-hostname n2.example:7000."""
    node = make_node(cluster_announce_hostname="n2.example:7000")
    shutil.copy(harness.ROOT / "tests" / "e2e" / "data" / "nodes-of-the-first-release.conf", node.folder / "nodes.conf")
    for _ in range(2):
        node.start()
        assert node.node_id() == "1f15c6f129dd0d8ba086a046aeefd077be5dd48f"
        assert node.cluster_info()["cluster_slots_assigned"] == "16384"
        node.terminate()


def test_a_part_that_cannot_be_read_stops_the_start(make_node):
    node = make_node(cluster_bootstrap="yes").start()
    node.terminate()
    good = (node.folder / "nodes.conf").read_bytes()
    for change in (lambda state: [one for one in state if one[0] != 2],
                   lambda state: [*state, (5, 2, encode([(1, 2, b"no record")]))],
                   lambda state: [*state, (8, 2, encode([(1, 0, b"\x07"), (2, 2, b"short")]))],
                   lambda state: [*state, (12, 2, b"short")]):
        (node.folder / "nodes.conf").write_bytes(good)
        change_state(node, change)
        bad = (node.folder / "nodes.conf").read_bytes()
        done = subprocess.run(node.command(), capture_output=True, text=True, check=False, timeout=30, cwd=node.folder)
        assert done.returncode == 2, done.stderr
        assert "nodes.conf cannot be read: " in done.stderr and "mv " in done.stderr, done.stderr
        assert (node.folder / "nodes.conf").read_bytes() == bad
