"""Searches tests/model with Spin. With all rules no assertion may fail; without any one rule, one must."""

import argparse
import dataclasses
import re
import shutil
import subprocess
import sys
import tempfile

import terminal
from toolchain import bazel

MODELS = bazel.ROOT / "tests" / "model"
QUORUM, ELECTIONS, READS = "model.pml", "elections.pml", "read_lease.pml"
KEY_MIGRATION, TRANSACTIONS = "key_migration.pml", "transactions.pml"
MEMORY_MIB = 3500
STEP_SECONDS = 1800


@dataclasses.dataclass(frozen=True)
class Search:
    bounds: str  # macros of the model
    removed: str = ""  # the rule that is left out
    model: str = QUORUM

    @property
    def macros(self) -> list[str]:
        return ["-D" + word for word in self.bounds.split()] + (["-DOFF=" + self.removed] if self.removed else [])


def _without(bounds: str, rules: str) -> dict[str, Search]:
    return {"without-" + rule.lower(): Search(bounds, rule) for rule in rules.split()}


def _lease(name: str, bounds: str, rules: str = "") -> dict[str, Search]:
    """One search of the election model, and the same without each of `rules`."""
    return {"lease-" + ("without-" + rule.lower() if rule else name): Search(bounds, rule, ELECTIONS)
            for rule in ["", *rules.split()]}


def _keys(bounds: str, rules: str) -> dict[str, Search]:
    """The search of the key-by-key model, and the same without each of `rules`."""
    return {"keys" + ("-without-" + rule.lower() if rule else ""): Search(bounds, rule, KEY_MIGRATION)
            for rule in ["", *rules.split()]}


SEARCHES = {
    "voters": Search("VOTERS"),
    "two-nodes": Search("WRITES=2 CHANGES=3"),
    "three-nodes": Search("NODES=3 WRITES=1 CHANGES=2"),
    "migration": Search("MOVE=1 WRITES=1 CHANGES=4"),
    "damage": Search("DAMAGE"),
    "restore": Search("RESTORE"),
    "memory": Search("MEMORY=1 LOSSES=2 WRITES=1 CHANGES=4"),
    "memory-two-writes": Search("MEMORY=1 WRITES=2 CHANGES=2"),
    "memory-three-nodes": Search("MEMORY=1 EXTEND=1 NODES=3 WRITES=1 CHANGES=2"),
    "memory-switch": Search("SWITCH=1 WRITES=1 CHANGES=3"),
    "extend": Search("EXTEND=1 WRITES=1 CHANGES=4"),
    "extend-logs": Search("LOGS"),
    "give-up": Search("GIVE_UP=1 WRITES=2 CHANGES=2"),
    "unsynced": Search("", model="unsynced.pml"),
    **{"unsynced-without-" + rule.lower(): Search("", rule, "unsynced.pml")
       for rule in "WRITTEN MARKED BOOT RENEWED CLOSED EVERY BEST KEPT CLEAN NEWEST CONSENT".split()},
    **_without("MEMORY=1 WRITES=1", "VOLATILE"),
    **_without("SWITCH=1 WRITES=1 CHANGES=1", "DELETE FLUSH"),
    **_without("EXTEND=1 WRITES=1", "FETCHED"),
    **_without("LOGS", "REIGN"),
    **_without("GIVE_UP=1 WRITES=1", "DOUBT"),
    **_without("DAMAGE", "COMPARE FETCH SYNCED TOLD VERIFY"),
    **_without("RESTORE", "ABSTAIN TOKEN FRESH"),
    **_without("VOTERS", "NAMED ADOPT REMEMBER"),
    **_without("NODES=3 WRITES=1 CHANGES=1", "ALL"),
    **_without("NODES=3 WRITES=1 CHANGES=2", "NUMBER"),
    **_without("WRITES=1", "SYNC MEMBER FENCE SHRINK GROW CATCHUP COPY RESTART INHERIT DIRTY PROBE"),
    **_without("WRITES=1 MOVE=1", "FREEZE TARGET GIVEN"),
    "reads": Search("", model=READS),
    **{"reads-without-" + rule.lower(): Search("", rule, READS)
       for rule in "PROMISE CLOSED BUS RESTART OLD SENT ALL MARGIN FRESH JOIN LEAVE PLANNED HEIR".split()},
    "transactions": Search("", model=TRANSACTIONS),
    **{"transactions-without-" + rule.lower(): Search("", rule, TRANSACTIONS)
       for rule in "VOTE KEEP ASK TOKEN TERM COMMIT CONFIRM DOUBT FORGET LISTED".split()},
    **_keys("FAULTS=2 ATTEMPTS=4", "PAIRED STORED DELETED DOUBT INHERIT SETTLED CLEANED NUMBER SOURCE TARGET "
            "EMPTY EMPTIED RECALL CLOSED RETURNED LAND"),
    **_lease("restarts", "NODES=3 ELECTIONS=2 RESTARTS=2 FORCE", "LEASE PROMISE CONSENT HOLD"),
    **_lease("changes", "NODES=3 ELECTIONS=2 CHANGES=3", "RIVAL STALE COMMIT"),
    **_lease("spare", "NODES=4 ELECTIONS=2 CHANGES=1", "SINGLE JOIN"),
    **_lease("replace", "NODES=4 ELECTIONS=1 CHANGES=3", "LASTING PAST SETTLE"),
    **_lease("owners", "OWNERS NODES=5 GROUP=3 ELECTIONS=2", "ESTABLISH YIELD KEEP"),
    **_lease("five", "OWNERS NODES=6 GROUP=2 ELECTIONS=1 RESTARTS=1", "RECALL SAVED"),
    **_lease("restore", "NODES=3 ELECTIONS=2 RESTORES=1 FORCE", "ABSTAIN DIGEST EVERY UNDECIDED CURRENT"),
    **_lease("restore-restart", "NODES=3 ELECTIONS=1 RESTARTS=1 RESTORES=1", "PERSIST"),
    **_lease("restore-changes", "NODES=3 ELECTIONS=1 CHANGES=2 RESTORES=1", "SHARD DISMISSED"),
    **_lease("restore-owners", "OWNERS NODES=4 GROUP=2 ELECTIONS=1 RESTORES=2 BACKUPS=12",
             "OVERLAP EXPIRE AFTER ADMITTED"),
}


def _tool(folder: str, *words: str) -> str:
    done = subprocess.run(words, cwd=folder, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, timeout=STEP_SECONDS, check=False)
    if done.returncode != 0:
        raise RuntimeError("%s failed:\n%s" % (" ".join(words), done.stdout[-2000:]))
    return done.stdout


def _search(search: Search) -> tuple[bool, str, str]:
    """Whether the outcome is the expected one, that outcome in words, and the steps that violate an assertion."""
    # Breadth first finds the shortest counterexample. That of NUMBER is too deep for it.
    shortest = search.model != ELECTIONS and search.removed != "" and search != SEARCHES["without-number"]
    with tempfile.TemporaryDirectory(prefix="skein-model-") as folder:
        shutil.copy(MODELS / search.model, folder)
        _tool(folder, "spin", "-a", *search.macros, search.model)
        _tool(folder, "cc", "-w", *(["-O0", "-DBFS"] if shortest else ["-O1"]), "-DSAFETY", "-DNOREDUCE",
              "-DMEMLIM=%d" % MEMORY_MIB, "-o", "pan", "pan.c")
        report = _tool(folder, "./pan", "-E", "-n", "-w22" if search.removed else "-w24",
                       *(["-m1000000"] if search.model == READS else []))
        if re.search(r"^pan:\d+: assertion violated", report, re.MULTILINE):
            trail = _tool(folder, "spin", "-t", "-T", "-B", *search.macros, search.model).splitlines()
            steps = [line for line in trail if not line.startswith("spin")]
            return bool(search.removed), "an assertion fails after %d steps" % len(steps), "\n".join(steps)
    states = re.search(r"(\S+) states, stored", report)
    if not states or "errors: 0" not in report or re.search("not completed|too small", report):
        return False, "the search is incomplete:\n" + report, ""
    return not search.removed, "no assertion fails in %s states" % terminal.count(float(states[1])), ""


def run(names: list[str] | None = None) -> bazel.Counts:
    """Counterexamples are printed for failures, and for searches that are named."""
    if not shutil.which("spin"):
        raise RuntimeError("spin is not installed: run ops/install all")
    counts = bazel.Counts()
    for name in names or SEARCHES:
        expected, words, steps = _search(SEARCHES[name])
        terminal.say("  %-24s %s%s" % (name, "" if expected else terminal.paint("FAILED: ", "red"), words))
        if steps and (names or not expected):
            terminal.say(steps)
        if expected:
            counts.passed += 1
        else:
            counts.fail("model " + name)
    return counts


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/model/run", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="SEARCH",
                        help="run only these, and print their counterexamples: " + ", ".join(SEARCHES))
    names = parser.parse_args().names
    for name in names:
        if name not in SEARCHES:
            parser.error("there is no search %r (see --help)" % name)
    try:
        counts = run(names)
    except (OSError, RuntimeError, subprocess.SubprocessError) as error:
        print("tests/model/run: %s" % error, file=sys.stderr)
        return 2
    terminal.say("%d passed, %d failed" % (counts.passed, counts.failed))
    return 1 if counts.failed else 0


if __name__ == "__main__":
    sys.exit(main())
