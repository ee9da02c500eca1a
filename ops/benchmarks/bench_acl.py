"""ops/bench acl: what a restricted user costs, compared with a user that may do everything."""

import argparse
import os
import tempfile
from typing import Any

from benchmarks import bench_commands, bench_peers, servers

RULES = "default on nopass ~session:* %R~shared:*:config ~key:* &events:* -@all +@read +@write -@dangerous " \
        "+info +ping +cluster +config|get"
COMMANDS = ("GET key:N", "SET key:N VALUE:0123456789")
PIPELINE = 16


def acl(options: argparse.Namespace) -> dict[str, Any]:
    group = bench_commands.GROUPS[0]
    variants: dict[str, dict[str, str]] = {bench_peers.SKEIN: {"user": RULES}, "no rules": {}}
    with tempfile.TemporaryDirectory(prefix="skein-bench-") as folder:
        pair = [servers.Server(name, os.path.join(folder, name), bench_commands.SERVER_CORE,
                               {**bench_peers.ONE_LOOP, **more})
                for name, more in variants.items()]
        with bench_peers.running(pair):
            for server in pair:
                server.fill(0, options.keys)
            results = [bench_commands.measure(pair, group, command, PIPELINE, options) for command in COMMANDS]
    if not options.json:
        bench_peers.show_head("CPU µs per request of a restricted user", results[0])
        for result in results:
            bench_peers.show("%s, pipeline %d" % (result["command"], PIPELINE), result)
    return {"acl": results}
