"""The ways to run several commands as one step. Each takes a connection and commands whose second word is their key,
and returns the commands' replies or raises resp.Error."""

import hashlib
from typing import Any, Callable, Sequence

import resp

Commands = Sequence[tuple[Any, ...]]
Way = Callable[[resp.Client, Commands], list[Any]]

# The code of an error after which some of the commands may have run.
BEGUN = "BEGUN"
# ARGV: for each command the number of its words, then these.
BODY = """
local replies, at = {}, 1
while at <= #ARGV do
  replies[#replies + 1] = redis.call(unpack(ARGV, at + 1, at + ARGV[at]))
  at = at + ARGV[at] + 1
end
return replies
"""
SHA = hashlib.sha1(BODY.encode()).hexdigest()
NAME = "skein_chaos"  # of the library, and of its function
LIBRARY = "#!lua name=%s\nredis.register_function('%s', function(KEYS, ARGV)%send)" % (NAME, NAME, BODY)


def by_transaction(connection: resp.Client, commands: Commands) -> list[Any]:
    """Why a command was not queued is the error, not that EXEC gave up."""
    *told, done = connection.pipeline([("MULTI",), *commands, ("EXEC",)])
    for reply in (*told, done):
        if isinstance(reply, resp.Error):
            raise reply
    refused = next((reply for reply in done if isinstance(reply, resp.Error)), None)
    if refused:
        raise resp.Error("%s %s" % (BEGUN, refused))
    return done


def by_script(connection: resp.Client, commands: Commands) -> list[Any]:
    """As client libraries do it: the text goes only to a node that does not know it."""
    try:
        return _call(connection, "EVALSHA", SHA, commands)
    except resp.Error as error:
        if error.code != "NOSCRIPT":
            raise
    return _call(connection, "EVAL", BODY, commands)


def by_script_without_keys(connection: resp.Client, commands: Commands) -> list[Any]:
    """The script does not declare its keys, which a whole database permits."""
    return _call(connection, "EVAL", BODY, commands, declare=False)


def by_function(connection: resp.Client, commands: Commands) -> list[Any]:
    """LIBRARY is loaded once, before the first fault: whoever serves the slot later must have it."""
    return _call(connection, "FCALL", NAME, commands)


SCRIPTED: tuple[Way, ...] = (by_script, by_function)
WAYS = (by_transaction, *SCRIPTED)


def _call(connection: resp.Client, verb: str, script: str, commands: Commands, declare: bool = True) -> list[Any]:
    keys = [words[1] for words in commands if declare and words[0] != "SELECT"]
    arguments = [word for words in commands for word in (len(words), *words)]
    try:
        return connection.call(verb, script, len(keys), *keys, *arguments)
    except resp.Error as error:
        # An error from inside names the script and the line.
        if "@user_" in str(error) or " script: " in str(error):
            raise resp.Error("%s %s" % (BEGUN, error)) from None
        raise
