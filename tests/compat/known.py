"""Every known difference from Redis 8.8 and Valkey 9.1."""

import dataclasses
import re


@dataclasses.dataclass(frozen=True)
class Known:
    """The patterns must match the beginning of the command and of the two replies. A missing reply is `None`."""

    reason: str
    question: str
    skein: str = ""
    redis: str = ""


def _missing(reason: str, commands: str) -> Known:
    """Commands that Skein does not have, with all their subcommands."""
    return Known(reason, r"(%s)[:|]" % "|".join(map(re.escape, commands.split())), "None$")


# docs/commands.md describes them for users. tests/e2e/commands/test_compat.py fails on entries that no longer apply.
ALL = [
    _missing("the peers' own protocol for slot migration", "cluster|syncslots"),
    _missing("modules cannot be loaded", "module|load module|loadex module|unload"),
    Known("commands of Skein alone", r"(changefeed|logsync|standby[a-z|]*|client\|quorum-reads|cluster\|[a-z-]+):",
          redis="None$"),
    Known("added in Redis 8.10", r"(b?lmovem|s(union|diff)card):|xread(group)?: option MAX(COUNT|SIZE)$",
          redis="None$"),
    Known("the peers run without their modules", r"(bf|json|ft)\.", redis="None$"),
    Known("SORT does not convert a small sorted set", "OBJECT ENCODING", r"\$8\\r\\nlistpack", r"\$8\\r\\nskiplist"),
    Known("SORT reads an empty string as 0", "SORT ", r"\*", "-ERR One or more scores can't be converted"),
    Known("a whole number from INCRBYFLOAT is stored as an integer", "OBJECT ENCODING", r"\$3\\r\\nint",
          r"\$6\\r\\nembstr"),
    Known("a SCAN cursor consists of digits", r"SCAN [+ ]0$", "-ERR invalid cursor"),
    Known("HSCAN reads an empty cursor as 0", "HSCAN small $"),
    Known("MONITOR is refused when it is queued, not by EXEC", "monitor: flags no_multi"),
    Known("these wait for the end of loading", r"cluster\|(info|myid|myshardid|nodes|slot-stats): flags loading"),
    Known("CONFIG GET returns names in lower case", "CONFIG GET MAXMEMORY$"),
    Known("COMMAND DOCS shows the empty string in quotes", 'migrate: option ("")?$'),
    Known("the channel of SPUBLISH is routed as a key", "COMMAND GETKEYS spublish", "-ERR", "-ERR"),
    Known("CLUSTER LINKS has the option FULL", r"cluster\|links: (arity|reply to cluster links x)$"),
    Known("cjson keeps all digits", r".*cjson\.encode\(.*2\^53", ".*9007199254740992", r".*9\.007199254741e"),
    Known("other wording", "REPLICAOF localhost x$|Z?SCAN .*NOVALUES$"),
]


def find(question: str, skein: str | None, redis: str | None) -> Known | None:
    return next((one for one in ALL if re.match(one.question, question, re.IGNORECASE)
                 and re.match(one.skein, str(skein)) and re.match(one.redis, str(redis))), None)
