#!/usr/bin/python3
"""Compares the replies of skein-node with those of Redis 8.8 and Valkey 9.1, or records the latter.

Exit code: 0 if there are only known differences, 1 if there are others, 2 if a server could not run.
"""

import argparse
import os
import pathlib
import random
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / folder) for folder in ("ops", "ops/lib", "tests")]

import launcher  # noqa: E402
import scenarios  # noqa: E402

SHOWN = 20  # differences per scenario; after the first, the servers' data may differ


def record(folder: pathlib.Path) -> int:
    scenarios.save({name: scenarios.ask_peers(name, folder / name, scenarios.RECORDED_SEED, scenarios.RECORDED_COUNT)
                    for name in scenarios.SCENARIOS})
    print("recorded %d scenarios in %s" % (len(scenarios.SCENARIOS), scenarios.RECORDING))
    return 0


def compare(folder: pathlib.Path, options: argparse.Namespace) -> int:
    unknown = 0
    for name in options.only or scenarios.SCENARIOS:
        expected = scenarios.ask_peers(name, folder / name, options.seed, options.commands)
        with scenarios.server_for(name, os.path.abspath(options.binary), folder / name / "skein") as node:
            found = list(scenarios.differences(scenarios.play(name, node, options.seed, options.commands), expected))
        new = [one for one in found if not one.known]
        for one in found if options.all else new[:SHOWN]:
            print("%s%s" % (one, "\n    known: " + one.known.reason if one.known else ""))
        print("%s, seed %d: %d replies, %d known differences, %d others" % (
            name, options.seed, len(expected.redis), len(found) - len(new), len(new)))
        unknown += len(new)
    return 1 if unknown else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--binary", default=os.environ.get("SKEIN_NODE") or ROOT / "bazel-bin" / "node" / "skein-node")
    parser.add_argument("--only", nargs="+", choices=scenarios.SCENARIOS, metavar="SCENARIO",
                        help="of " + ", ".join(scenarios.SCENARIOS))
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 30), help="(random)")
    parser.add_argument("--commands", type=int, default=scenarios.RECORDED_COUNT, help="per random scenario")
    parser.add_argument("--all", action="store_true", help="print every difference, including the known ones")
    parser.add_argument("--record", action="store_true", help="record the peers' replies for the default test tier")
    options = parser.parse_args()
    try:
        with tempfile.TemporaryDirectory(prefix="skein-compat-") as folder:
            return record(pathlib.Path(folder)) if options.record else compare(pathlib.Path(folder), options)
    except (RuntimeError, OSError, launcher.NotReady) as error:
        print("compare.py: %s" % error, file=sys.stderr)
        return 2


if __name__ == "__main__":
    sys.exit(main())
