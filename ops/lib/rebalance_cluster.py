"""A cluster as ops/rebalance talks to it: its members, what its slots weigh, and migrations."""

import dataclasses
import ssl
import time
from typing import Any

import process
import rebalance_plan
import resp

SLOTS = 16384
ENDED = (b"success", b"failed", b"cancelled")
AGREE_SECONDS = 10  # until a change of owner has reached the node that is asked
Address = tuple[str, int]


class Problem(Exception):
    """What a person must know and can act on."""


class Refused(Problem):
    """An error reply."""


@dataclasses.dataclass
class Member:
    id: str
    address: Address
    primary: str  # its own id if it is one
    failed: bool
    slots: list[int]

    def __str__(self) -> str:
        return "%s:%d" % self.address


def as_map(reply: list[Any]) -> dict[str, Any]:
    return {name.decode(): value for name, value in zip(reply[::2], reply[1::2])}


def parse_nodes(text: str, asked: Address) -> dict[str, Member]:
    members = {}
    for words in map(str.split, text.splitlines()):
        flags = set(words[2].split(","))
        if "handshake" in flags:
            continue
        host, _, port = words[1].split("@")[0].rpartition(":")
        bounds = [word.split("-") for word in words[8:] if not word.startswith("[")]
        members[words[0]] = Member(words[0], (host or asked[0], int(port)), words[0] if words[3] == "-" else words[3],
                                   bool(flags & {"fail", "noaddr"}),
                                   [slot for one in bounds for slot in range(int(one[0]), int(one[-1]) + 1)])
    return members


class Cluster:
    """`credentials`: the arguments of AUTH, if any."""

    def __init__(self, entry: Address, credentials: list[str], tls: ssl.SSLContext | None) -> None:
        self._entry, self._credentials, self._tls = entry, credentials, tls
        self._clients: dict[Address, resp.Client] = {}
        self.members: dict[str, Member] = {}
        self.owners: rebalance_plan.Owners = {}
        self.refresh()

    def call(self, address: Address, *words: Any) -> Any:
        try:
            if address not in self._clients:
                self._clients[address] = resp.Client(address[1], address[0], context=self._tls)
                if self._credentials:
                    self._clients[address].call("AUTH", *self._credentials)
            return self._clients[address].call(*words)
        except resp.Error as error:
            hint = " Give the password in REDISCLI_AUTH or with --askpass." if error.code == "NOAUTH" else ""
            raise Refused("%s:%d: %s%s" % (*address, error, hint)) from error
        except (OSError, ValueError) as error:
            if address in self._clients:
                self._clients.pop(address).close()
            why = "it has closed the connection" if isinstance(error, resp.Closed) else error
            raise Problem("%s:%d does not answer: %s" % (*address, why)) from error

    def refresh(self) -> None:
        """Asks the node that answered last, or else any other."""
        problems = []
        for address in [self._entry, *(member.address for member in self.members.values() if not member.failed)]:
            try:
                self.members = parse_nodes(self.call(address, "CLUSTER", "NODES").decode(), address)
            except Problem as problem:
                problems.append(problem)
                continue
            self._entry = address
            self.owners = {slot: member.id for member in self.members.values() for slot in member.slots}
            return
        raise problems[0]

    def primaries(self) -> list[Member]:
        return sorted((member for member in self.members.values()
                       if member.primary == member.id and (member.slots or not member.failed)),
                      key=lambda member: member.address)

    def find(self, name: str) -> Member:
        """A primary, by HOST:PORT or the start of its id."""
        found = [one for one in self.members.values()
                 if (name == str(one) and not one.failed) or (len(name) >= 6 and one.id.startswith(name))]
        if len(found) != 1:
            raise Problem("'%s' does not name one node; the primaries are %s"
                          % (name, ", ".join(map(str, self.primaries()))))
        if found[0].primary != found[0].id:
            raise Problem("%s is a replica: name its primary, %s" % (name, found[0].primary))
        return found[0]

    def marked(self, field: str) -> set[str]:
        """The ids in a field of CLUSTER DRAIN STATUS; none where the server does not have the command."""
        try:
            return set(resp.fields(self.call(self._entry, "CLUSTER", "DRAIN", "STATUS"))[field].split(",")) - {""}
        except Refused:
            return set()

    def check(self) -> None:
        """Refuses a cluster that is not whole, or whose slots somebody else is moving."""
        if len(self.owners) != SLOTS:
            raise Problem("%d slots have no owner" % (SLOTS - len(self.owners)))
        joining, draining = self.marked("joining_primaries"), self.marked("draining_primaries")
        for member in self.primaries():
            if member.id in joining:
                raise Problem("%s is getting slots by cluster-auto-balance: wait, or switch that off" % member)
            if member.id in draining and member.slots:
                raise Problem("%s is being drained: wait, or send it CLUSTER DRAIN CANCEL" % member)
            if b" [" in self.call(member.address, "CLUSTER", "NODES"):
                raise Problem("%s has open slots: redis-cli --cluster fix closes them" % member)

    def _statistic(self, metric: str) -> rebalance_plan.Weights:
        found = {}
        for member in self.primaries():
            try:
                rows = self.call(member.address, "CLUSTER", "SLOT-STATS", "ORDERBY", metric, "LIMIT", SLOTS)
            except Refused as error:
                hint = " Set cluster-slot-stats-enabled yes on every primary." if metric == "cpu-usec" else ""
                raise Problem("no %s of slots from %s%s" % (metric, error, hint)) from error
            found.update({slot: as_map(figures)[metric] for slot, figures in rows})
        return found

    def weights(self, by: str, seconds: float) -> rebalance_plan.Weights:
        """Keys, bytes, or the microseconds of CPU time a second during the next `seconds`."""
        if by != "load":
            return self._statistic("key-count" if by == "keys" else "memory-bytes")
        before = self._statistic("cpu-usec")
        time.sleep(seconds)
        load = {slot: max(0, spent - before.get(slot, spent)) / seconds
                for slot, spent in self._statistic("cpu-usec").items()}
        if not any(load.values()):
            raise Problem("there was no load in %g s: sample for longer, or balance by keys" % seconds)
        return load

    def jobs(self, member: Member) -> list[dict[str, Any]]:
        return [as_map(job) for job in self.call(member.address, "CLUSTER", "GETSLOTMIGRATIONS")]

    def busy(self) -> bool:
        return any(job["state"] not in ENDED for member in self.primaries() for job in self.jobs(member))

    def move(self, slots: list[int], group: set[str], timeout: float) -> None:
        """One attempt to bring slots of one source to the primary among `group`, whoever that is by now."""
        def left() -> list[int]:
            self.refresh()
            return [slot for slot in slots if self.owners.get(slot) not in group]

        rest = left()
        if not rest:
            return
        targets = [member for member in self.primaries() if member.id in group and not member.failed]
        if not targets or rest[0] not in self.owners:
            raise Problem("the %s has no working primary" % ("source" if targets else "target"))
        source = self.members[self.owners[rest[0]]]
        known = {job["name"] for job in self.jobs(source)}
        self.call(source.address, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", *rebalance_plan.ranges(rest), "NODE",
                  targets[0].id)

        def started() -> list[dict[str, Any]]:
            return [job for job in self.jobs(source) if job["name"] not in known]

        if not process.wait_until(lambda: all(job["state"] in ENDED for job in started()), timeout):
            raise Problem("a migration from %s is still running after %g s" % (source, timeout))
        for job in started():
            if job["state"] != b"success":
                raise Problem("the migration from %s to %s ended as %s: %s"
                              % (source, targets[0], job["state"].decode(), job["message"].decode(errors="replace")))
        if not process.wait_until(lambda: not left(), AGREE_SECONDS):
            raise Problem("%s has not got the slots of %s" % (targets[0], source))
