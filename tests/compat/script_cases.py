"""Fixed scenarios on scripts and functions."""

import hashlib
import pathlib

import launcher
from support.waits import poll_until
from transcript import Session, parse


def lua(session: Session) -> None:
    """Values, errors, the sandbox and the libraries."""
    for script in pathlib.Path(__file__).with_name("scripts.txt").read_text(encoding="ascii").splitlines():
        session.call("EVAL", script, 1, "key", "argument")


def script_commands(session: Session) -> None:
    write = "return redis.call('set', 'k', 'v')"
    digest = hashlib.sha1(write.encode()).hexdigest()
    for line in ("EVALSHA D 0", "SCRIPT EXISTS D x", "MULTI", "SCRIPT LOAD W", "EVALSHA D 0", "GET k", "EXEC",
                 "EVALSHA U 0", "SCRIPT EXISTS U", "EVALSHA_RO D 0", "EVALSHA short 0", "EVAL W -1", "EVAL W 2 a",
                 "EVAL W x", "SCRIPT FLUSH now", "SCRIPT FLUSH ASYNC", "EVALSHA D 0", "EVAL_RO W 0", "EVALSHA D 0",
                 "SCRIPT LOAD (", "SCRIPT KILL", "FUNCTION KILL", "SCRIPT DEBUG maybe", "SCRIPT DEBUG no",
                 "COMMAND GETKEYS EVAL W 1 a b", "COMMAND GETKEYS EVAL W 0"):
        session.call(*({"D": digest, "U": digest.upper(), "W": write}.get(word, word) for word in line.split()))
    session.call("EVAL", "#!lua", 0)
    for shebang in ("#!js", "#!lua x", "#!lua flags=", "#!lua flags=x", "#!lua flags=no-writes,", '#!lua "'):
        session.call("EVAL", shebang + "\nerror('line')", 0)


def _follow_and_lose_primary(session: Session, command: str) -> None:
    """Makes the server a replica that has a copy with the key k, and whose link is down."""
    with launcher.Server(session.server.binary, session.server.folder / "primary", cluster_enabled="no",
                         repl_diskless_sync_delay=0) as primary:
        primary.call("SET", "k", "v")
        session.call(*command.replace("PORT", str(primary.port)).split(), question=command)
        poll_until(lambda: b"master_link_status:up" in session.raw("INFO", "replication"), 30, lambda: command)


def flags(session: Session) -> None:
    shebangs = ["", *("#!lua flags=%s\n" % flags for flags in (
        "", "no-writes", "allow-oom", "no-writes,allow-stale", "no-cluster,allow-cross-slot-keys"))]
    bodies = ["return 1", "return redis.call('echo', 'a')", "return redis.call('get', 'k')",
              "return redis.call('set', 'k', 'v')", "redis.call('del', 'x') return redis.call('set', 'k', 'v')",
              "return redis.call('publish', 'c', 'm')"]
    # Each state, and how the replies to SET and GET begin once it applies.
    states = {"PING": b"+OK$1", "CONFIG SET maxmemory 1": b"-OO$1",
              "CONFIG SET maxmemory 0 min-replicas-to-write 1": b"-NO$1",
              "CONFIG SET min-replicas-to-write 0": b"+OK$1", "REPLICAOF 127.0.0.1 PORT": b"-RE$1",
              "CONFIG SET replica-serve-stale-data no": b"-RE-M"}
    for state, replies in states.items():
        if state.startswith("REPLICAOF"):
            _follow_and_lose_primary(session, state)
        else:
            session.call(*state.split(), question=state)
        poll_until(lambda: session.raw("SET", "k", "v")[:3] + session.raw("GET", "k")[:2] == replies, 30, lambda: state)
        for script in (shebang + body for shebang in shebangs for body in bodies):
            session.call("EVAL", script, 0, state)
            if state == "PING":
                session.call("EVAL_RO", script, 0)


def function_commands(session: Session) -> None:
    one = "redis.register_function('f', function(keys, args) return {keys, args} end)"
    for head in ("", "#!lua", "#!js name=a", "#!lua name=a name=b", "#!lua x=a", "#!lua name=a-b", '#!LUA NAME="a"'):
        session.call("FUNCTION", "LOAD", head + "\n" + one)
    registrations = ("()", "(1)", "('g', 1)", "({}, f)", "('g', f, 1)", "('a b', f)", "('f', f)", "{callback=f}",
                     "{function_name='g'}", "{function_name={}}", "{callback=1}", "{description={}}", "{flags=1}",
                     "{flags={'x'}}", "{x=1}", "('g', f) redis.register_function('g', f)")
    for body in ("", "(", "x = 1", "redis.call('ping')", "return math.pi", "redis.x = 1",
                 *("local function f() end redis.register_function" + rest for rest in registrations)):
        session.call("FUNCTION", "LOAD", "#!lua name=b\n" + body)
    session.call("FUNCTION", "LOAD", "#!lua name=a\n" + one)
    payload = parse(session.raw("FUNCTION", "DUMP"))
    for body in ("return redis.call('set', 'k', 1)", "return KEYS", "error('x')", "register('h', function() end)"):
        session.call("FUNCTION", "LOAD", "REPLACE", "#!lua name=b\nlocal register = redis.register_function\n"
                     "register{function_name='g', description='d', flags={'allow-stale', 'no-writes'},\n"
                     "callback=function() %s end}" % body)
        session.call("FCALL_RO", "g", 0)
    for line in ("FCALL f 1 a b", "FCALL F 0", "FCALL_RO f 0", "FCALL f x", "FCALL f -1", "FCALL f 1", "FCALL h 0",
                 "FLUSHALL", "FUNCTION STATS", "FUNCTION LIST LIBRARYNAME B* WITHCODE", "FUNCTION LIST LIBRARYNAME",
                 "FUNCTION LIST x", "FUNCTION LOAD x y", "FUNCTION LOAD REPLACE", "FUNCTION RESTORE P",
                 "FUNCTION RESTORE P x", "FUNCTION RESTORE P x y", "FUNCTION RESTORE x", "FUNCTION RESTORE P REPLACE",
                 "FUNCTION STATS", "FUNCTION RESTORE P FLUSH", "FUNCTION LIST", "FUNCTION DELETE b",
                 "FUNCTION DELETE a", "FCALL f 0", "MULTI", "FUNCTION RESTORE P", "FCALL f 0", "EXEC",
                 "FUNCTION FLUSH x", "FUNCTION FLUSH x y", "FUNCTION FLUSH SYNC", "FUNCTION LIST"):
        session.call(*(payload if word == "P" else word for word in line.split()), question=line)


def debugger(session: Session) -> None:
    session.call("SCRIPT", "DEBUG", "YES")
    session.call("EVAL", "local a = {1, 'b'}\nlocal function f(n)\n  return redis.call('incrby', KEYS[1], n) + 0\n"
                 "end\nf(2)\nredis.debug(a, {x=true})\nredis.breakpoint()\nreturn a", 1, "k")
    for line in ("p", "s", "p a", "p KEYS", "p x", "b", "b 3", "b 99", "b", "l 2 1", "w", "c", "t", "p", "s", "b -3",
                 "r mget k none", "e 1 + 1", "m", "what", "c", "c"):
        session.call(*line.split())
    session.note("the result of the debugged script", session.client.raw_reply())


def monitor(session: Session) -> None:
    with session.server.client() as watcher:
        watcher.call("MONITOR")
        for line in ("SET k \n\"\xe9", "SELECT 2", "CONFIG GET port", "AUTH secret", "nothing", "WATCH k", "MULTI",
                     "INCR n", "EVAL redis.call('incr','n') 0", "EXEC", "DBSIZE", "BLPOP l 0.001", "ECHO end"):
            session.raw(*line.split(" "))
        lines = [watcher.reply()]
        while not lines[-1].endswith(b'"end"'):
            lines.append(watcher.reply())
    port = b":%d]" % session.client.socket.getsockname()[1]
    session.note("MONITOR", b"\n".join(line.split(b" ", 1)[1].replace(port, b"]") for line in lines))
