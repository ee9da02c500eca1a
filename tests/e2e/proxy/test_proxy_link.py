"""The test plays the entry node of a link (node/forward/README.md)."""

import collections
import signal
import socket
import struct

import resp
from conftest import skein_only
from support import bus_secret, clusters, proxies
from support.waits import await_that

pytestmark = skein_only
PROOF, OPEN, DATA, GOODBYE = 1, 3, 5, 11
HEADER = struct.Struct("<IQ")
DEFAULT_USER = bytes(4) + b"\2\0" + b"\7\0default" + bytes(4)


def frame(kind: int, channel: int, payload: bytes) -> bytes:
    return HEADER.pack(len(payload) << 8 | kind, channel) + payload


def test_a_stopping_owner_sends_all_frames_to_a_slow_entry(make_node: proxies.MakeNode) -> None:
    owner, = clusters.form([make_node(cluster_secret=proxies.SECRET, client_loops=1, cluster_node_timeout=60000)])
    # Each reply fits one frame, so its channel ends at once. Together they exceed the socket's and session's buffers.
    value, channels = bytes(16000), range(1, 801)
    owner.call("SET", "key", value)
    with owner.client() as idle, owner.client() as link, link.socket.makefile("rb") as frames:
        link.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 18)
        handshake = bus_secret.Handshake(proxies.SECRET)
        handshake.purpose = b"proxy link"
        challenge = link.call("PROXYLINK", 1, handshake.node_id, handshake.nonce.hex())
        handshake.challenge = bytes.fromhex(challenge.decode())
        link.send_raw(frame(PROOF, 0, handshake.proof()))
        assert frames.read(HEADER.size + 32)[0] == PROOF
        commands = resp.encode("GET", "key") + resp.encode("INCR", "served")
        link.send_raw(b"".join(frame(OPEN, one, DEFAULT_USER) + frame(DATA, one, commands) for one in channels))
        await_that(lambda: idle.call("GET", "served") == b"%d" % len(channels))
        owner.process.send_signal(signal.SIGTERM)
        assert idle.at_end()

        kind, replies = 0, collections.defaultdict[int, bytes](bytes)
        while header := frames.read(HEADER.size):
            word, channel = HEADER.unpack(header)
            size, kind = divmod(word, 256)
            replies[channel] += frames.read(size)
    assert sum(value in reply for reply in replies.values()) == len(channels) and kind == GOODBYE
