"""Replicas hold what their primaries hold. The harness's clients must have stopped."""

import digests
import resp
import spanning
from clients import Load, reads_of
from fleet import Fleet
from judge.history import Finding
from needs import Need
from node import Node
from slots import slot_of


def compare(fleet: Fleet, load: Load) -> list[Finding]:
    """Of a cluster that others may write to, only the clients' keys are compared."""
    found = []
    for primary, replicas in fleet.roles().items():
        for replica in replicas:
            words = _own_keys(primary, replica, load)
            if not words and fleet.can(Need.LOCAL):
                words = _everything(primary, replica)
            if words:
                found.append(Finding("replica differs", "", "%s and its primary %s: %s" % (replica, primary, words)))
    return found


def difference(one: Node, other: Node) -> str:
    """Where keys, values or expiries differ, or ""."""
    if one.call("DEBUG", "DIGEST") == other.call("DEBUG", "DIGEST"):
        return ""
    if not (one.accepts("DEBUG", "SLOT-DIGEST", 0) and other.accepts("DEBUG", "SLOT-DIGEST", 0)):
        return "different digests"
    with one.client(30) as first, other.client(30) as second:
        slots = digests.difference(digests.by_slot(first), digests.by_slot(second))
    return "different data in " + slots if slots else "different digests"


def _own_keys(primary: Node, replica: Node, load: Load) -> str:
    slots = primary.slots()
    reads = [words for register in load.keys if slot_of(register.key) in slots for words in reads_of(register)]
    reads += [words for span in load.spanning.spans for words in spanning.commands(span, "GET")]
    for words, one, other in zip(reads, primary.pipeline(reads), replica.pipeline([("READONLY",), *reads])[1:]):
        for reply in (one, other):
            if isinstance(reply, resp.Error):
                raise reply
        if one != other:
            return "different values of " + words[1]
    return ""


def _everything(primary: Node, replica: Node) -> str:
    ends = primary.info("replication")["master_repl_offset"], replica.info("replication").get("slave_repl_offset")
    return difference(primary, replica) or ("" if ends[0] == ends[1] else "their logs end at %s and %s" % ends[::-1])
