"""ops/status: shows the cluster that ops/up started. Exit code 0 if it is healthy, 1 if not, 3 if there is none."""

import argparse
import os
import sys

import terminal
from local_cluster import cluster


def main() -> int:
    parser = argparse.ArgumentParser(prog="ops/status", description=__doc__)
    parser.add_argument("--watch", action="store_true", help="refresh every second, until Ctrl-C")
    parser.add_argument("--json", action="store_true", help="print the result as JSON")
    options = parser.parse_args()
    try:
        plan = cluster.Plan.load()
    except cluster.Problem as problem:
        print("ops/status: %s" % problem, file=sys.stderr)
        return 1
    if plan is None or not cluster.running(plan):
        terminal.say("no cluster is running here; ops/up starts one")
        return 3
    command = cluster.status_command(plan) + ["--" + name for name, given in vars(options).items() if given]
    os.execv(command[0], command)


if __name__ == "__main__":
    sys.exit(main())
