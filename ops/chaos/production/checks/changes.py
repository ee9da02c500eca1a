"""The manual's example consumer of skein-admin changes rebuilds the data exactly, although it is killed at random."""

import contextlib
import json
import os
import pathlib
import pickle
import random
import signal
import subprocess
import sys
import threading
import time
from typing import Any, Iterator

import installation
import launcher
import resp
from errors import await_true
from fleet import Fleet
from judge.history import Finding
from production.admin import last_line
from production.cluster import new_password
from production.load import PREFIX
from production.plugins import Check
from production.stage import Stage
from production.whole_load import DATABASE

DIFFERS, BEHIND, EXITED, ABORTED = "mirror differs", "mirror behind", "change stream exited", "change stream aborted"
CONSUMER = "docs/examples/mirror.py"
USER = "mirror"
RULES = ("+changefeed|readable", "+cluster|nodes", "+cluster|info", "+cluster|myshardid", "+info", "%R~" + PREFIX + "*")
OPTIONS: tuple[str, ...] = ("--user", USER, "--checkpoint-ms", "500")
_WHOLE = 0x8000  # The ordinary port selects a whole database by its number plus this.
_LIFETIME = (0.5, 8)  # seconds
_READS: dict[str, tuple[Any, ...]] = {
    "string": ("GET",), "hash": ("HGETALL",), "list": ("LRANGE", 0, -1), "set": ("SMEMBERS",),
    "zset": ("ZRANGE", 0, -1, "WITHSCORES"), "stream": ("XRANGE", "-", "+"), "json": ("JSON.GET",)}
Keys = dict[tuple[int, bytes], tuple[str, Any, int]]  # the type, value and expiration time, by database and name


def as_mirrored(kind: str, reply: Any) -> Any:
    """Converts a reply to the form in which the consumer keeps the value."""
    if kind == "hash":
        return {field: (value, None) for field, value in zip(reply[::2], reply[1::2])}
    if kind == "json":
        return {"root": json.loads(reply or "null")}
    if kind == "zset":
        return dict(zip(reply[::2], map(float, reply[1::2])))
    if kind == "stream":
        return {tuple(map(int, entry.split(b"-"))): fields for entry, fields in reply}
    return set(reply) if kind == "set" else reply


def stored_keys(client: resp.Client) -> Keys:
    found: Keys = {}
    for database in (int(name[2:]) for name in resp.fields(client.call("INFO", "keyspace"))):
        client.call("SELECT", database + _WHOLE if database == DATABASE else database)
        keys = client.call("KEYS", PREFIX + "*")
        # A key that has left the node gets a redirection instead of a type.
        types = client.pipeline([("TYPE", key) for key in keys])
        kinds = {key: kind.decode().replace("ReJSON-RL", "json") for key, kind in zip(keys, types)
                 if isinstance(kind, bytes) and kind != b"none"}
        values = client.pipeline([(_READS[kind][0], key, *_READS[kind][1:]) for key, kind in kinds.items()])
        times = client.pipeline([("PEXPIRETIME", key) for key in kinds])
        for (key, kind), value, expires in zip(kinds.items(), values, times):
            if not isinstance(value, resp.Error):
                found[database, key] = kind, as_mirrored(kind, value), expires
    return found


def stored_in(fleet: Fleet) -> Keys:
    stored: Keys = {}
    for primary in fleet.roles():
        with primary.client(60) as client:
            stored |= stored_keys(client)
    return stored


def mirrored_keys(file: pathlib.Path) -> Keys:
    _, slots, _ = pickle.loads(file.read_bytes())
    return {key: (one["type"], one["value"]["entries"] if one["type"] == "stream" else one["value"],
                  one["expires"] or -1) for keys in slots.values() for key, one in keys.items()}


def differences(mirrored: Keys, stored: Keys) -> list[Finding]:
    return [Finding(DIFFERS, key[1].decode(errors="replace"), "in database %d, the consumer has %.200r and the cluster "
                    "%.200r" % (key[0], mirrored.get(key), stored.get(key)))
            for key in sorted(mirrored.keys() | stored.keys()) if mirrored.get(key) != stored.get(key)]


class Changes(Check):
    timed = (BEHIND, EXITED)

    def __init__(self, stage: Stage) -> None:
        super().__init__(stage)
        setup = stage.site.setup
        self._file, self._log = setup.folder / "mirror.pickle", setup.folder / "mirror.log"
        self._password, self._stop = new_password(), threading.Event()
        self._found: list[Finding] = []
        self._thread = threading.Thread(target=self._supervise)
        stage.site.admin.on(stage.cluster.members[0], "acl", "setuser", USER, "on", ">" + self._password, *RULES)
        await_true(lambda: all(node.call("ACL", "GETUSER", USER) for node in stage.cluster.members),
                   stage.fleet.patience, "a new user does not reach every node")
        self._thread.start()

    def close(self) -> None:
        self._stop.set()
        self._thread.join()

    def judge(self, patience: float) -> list[Finding]:
        self.close()
        if not patience:
            return self._found
        deadline = time.monotonic() + patience
        # A write whose client has given up can still take effect between the two sides of a comparison.
        while (found := self._compare(patience)) and time.monotonic() < deadline:
            pass
        return self._found + found

    @contextlib.contextmanager
    def _consumer(self, *options: str) -> Iterator["subprocess.Popen[bytes]"]:
        admin, seeds = self.stage.site.admin, ",".join(node.endpoint for node in self.stage.cluster.members)
        command = ["setpriv", "--pdeathsig=KILL", sys.executable, "-B", str(installation.document(CONSUMER)),
                   str(self._file), admin.program, "changes", seeds, *admin.tls, *OPTIONS, *options]
        with open(self._log, "ab") as log, subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT,
                env=admin.environment(self._password), start_new_session=True) as run:
            try:
                yield run
            finally:
                if run.returncode is None:
                    os.killpg(run.pid, signal.SIGKILL)

    def _failure(self, code: int, kind: str) -> Finding:
        """The consumer passes on the exit status of the tool. It raises an exception if a change does not fit."""
        said = self._log.read_text(encoding="utf-8", errors="replace")
        crashed = 256 - code in launcher.CRASH_SIGNALS or "Traceback" in said
        return Finding(ABORTED if crashed else kind, "", "exit code %d: %s" % (code, last_line(said)))

    def _supervise(self) -> None:
        chance = random.Random(self.stage.trial.seed)
        while not self._stop.is_set():
            with self._consumer() as run:
                self._stop.wait(chance.uniform(*_LIFETIME))
            if run.returncode != -signal.SIGKILL:
                self._found.append(self._failure(run.returncode, EXITED))

    def _compare(self, patience: float) -> list[Finding]:
        # The tool waits for half a minute before it gives up on a shard that has been emptied and stopped.
        with self._consumer("--once") as run, contextlib.suppress(subprocess.TimeoutExpired):
            run.wait(patience + 30)
        if run.returncode != 0:
            return [self._failure(run.returncode, BEHIND)]
        return differences(mirrored_keys(self._file), stored_in(self.stage.fleet))
