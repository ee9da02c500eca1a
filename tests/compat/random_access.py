"""The differential fuzzer for ACL rules, invalidation messages, and the keyspace events of new and missing keys."""

import random
import re
from typing import Any

import random_commands
import resp
from transcript import Session

_RULES = """
    on off nopass resetpass >a >b <a #bad reset resetkeys allkeys resetchannels allchannels allcommands nocommands
    clearselectors skip-sanitize-payload +@read +@write -@write +@string -@fast +@slow -@dangerous +@keyspace +@pubsub
    +@hash +@list +@set +@sortedset +@stream +@all +get -get +SET +del -sort +object -object|encoding +object|freq
    +select|1 +config|nosuch +nosuch +@nosuch ~{s}* ~*k? %R~{[st]}* %W~{t}* %W~*[01] %RW~{u}* %R~*z* %X~a &news* &a
    &[bc] (+@read %R~*) (+@write ~{v}* &x) (+@all ~{t}*) (on)
""".split()
_KEYS = [key for key in random_commands.KEYS if key[1] in "st"]
_DATABASE_RULES = "alldbs resetdbs db=0 db=1,0 db=2,15 db=x (+@all ~* db=1)".split()
_OTHERS = ["PUBLISH news.1 x", "PUBLISH b x", "SUBSCRIBE a b", "SUBSCRIBE a x", "PSUBSCRIBE news*", "PSUBSCRIBE news.*",
           "SPUBLISH a x", "SSUBSCRIBE x", "UNSUBSCRIBE z", "SELECT 1", "SELECT 0", "PING", "AUTH x", "CONFIG GET a",
           "EVAL x 2 {s}a {t}a", "EVAL_RO x 1 {s}a", "BLMOVE {s}a {t}a LEFT LEFT 0", "BITFIELD {t}a GET u8 0",
           "BITFIELD {t}a SET u8 0 1", "GEORADIUS {s}a 0 0 1 m STORE {t}b", "MIGRATE h 1 {s}a 0 0", "WATCH {t}a",
           "XREADGROUP GROUP g c STREAMS {s}a {t}a > >", "PFMERGE {t}a {s}a", "SWAPDB 0 1", "FLUSHALL", "MOVE {s}a 1"]


def _rules(chance: random.Random, words: list[str]) -> list[str]:
    """A few rules. Those that a selector consists of stay together."""
    rules: list[str] = []
    for word in words:
        if rules and rules[-1].startswith("(") and not rules[-1].endswith(")"):
            rules[-1] += " " + word
        else:
            rules.append(word)
    return chance.choices(rules, k=chance.randint(1, 3))


def _is_comparable(words: list[Any]) -> bool:
    """The peers check the patterns of SORT only when it runs, match no pattern with an empty key, and check no key of
    a command whose number of keys is invalid."""
    name, *rest = (str(word).upper() for word in words)
    if name in ("SORT", "SORT_RO") or any(word in ("", b"") for word in words):
        return False
    if not re.fullmatch("Z(UNION|INTER|DIFF).*|SINTERCARD|B?[LZ]MPOP|MSETEX", name):
        return True
    count, *others = rest[1 if name.endswith("STORE") or name.startswith("B") else 0:] or [""]
    return count in map(str, range(1, len(others) // (2 if name == "MSETEX" else 1) + 1))


def permissions(session: Session, chance: random.Random, count: int) -> None:
    source = random_commands.Generator(chance)
    for _ in range(count // 12):
        session.call("ACL", "SETUSER", "u", *_rules(chance, _RULES))
        session.call("ACL", "GETUSER", "u")
        for _ in range(10):
            words = chance.choice(_OTHERS).split() if chance.random() < 0.2 else source.command()
            if _is_comparable(words):
                session.call("ACL", "DRYRUN", "u", *words)


def database_permissions(session: Session, chance: random.Random, count: int) -> None:
    """Only Valkey has them."""
    for _ in range(count // 100):
        session.call("ACL", "SETUSER", "u", "reset", "+@all", "~*", "&*", *_rules(chance, _DATABASE_RULES))
        for words in ("GET a", "SELECT 1", "SWAPDB 0 1", "MOVE a 1", "COPY a b DB 2", "FLUSHALL", "FLUSHDB", "DBSIZE",
                      "PING", "PUBLISH a b", "EVAL x 0"):
            session.note(words, b"%d" % (session.raw("ACL", "DRYRUN", "u", *words.split()) == b"+OK\r\n"))


def _pushes(client: resp.Client) -> list[Any]:
    """What has arrived before the reply to a PING."""
    client.send("PING")
    return list(iter(client.reply, b"PONG"))


def _any_command(source: random_commands.Generator) -> list[Any]:
    """Without those after which only Skein invalidates."""
    while str((words := source.command())[0]).upper() in ("SELECT", "SWAPDB", "XSETID"):
        pass
    return words


def invalidations(session: Session, chance: random.Random, count: int) -> None:
    """One client reads and writes, one tracks what it has read, and one tracks prefixes."""
    source = random_commands.Generator(chance, tags="st")
    with session.server.client() as reader, session.server.client() as broadcast:
        for client, options in ((reader, ""), (broadcast, "BCAST PREFIX {s} PREFIX {t}k")):
            client.call("HELLO", 3)
            client.call("CLIENT", "TRACKING", "ON", *options.split())
        for _ in range(count // 4):
            reader.call("EXISTS", *chance.sample(_KEYS, 3))
            session.raw(*(words := _any_command(source)))
            for client in (reader, broadcast):
                keys = {key for _, names in _pushes(client) for key in names or [b"all"]}
                session.note("invalidated by %s" % words, b" ".join(sorted(keys)))


def new_keys(session: Session, chance: random.Random, count: int) -> None:
    source = random_commands.Generator(chance, tags="st")
    session.call("CONFIG", "SET", "notify-keyspace-events", "Enm")
    with session.server.client() as subscriber:
        subscriber.call("HELLO", 3)
        subscriber.call("PSUBSCRIBE", "*")
        for _ in range(count // 4):
            session.raw(*(words := _any_command(source)))
            session.note("events of %s" % words,
                         b" ".join(sorted({b" ".join(push[2:]) for push in _pushes(subscriber)})))
