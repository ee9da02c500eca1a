"""A leaderboard in one sorted set, by python3-redis; js/applications.js has the others. traffic.py says how it is
spoken to. `lost` are ranks and scores that contradict what was just written.

The test has put PLAYERS players there before, the n-th with the score 10 n; each writer here is one more.
"""

import json
import logging
import random
import sys
import threading
import time

KEY = "leaderboard"
PLAYERS = 1_000_000
WRITERS = 4


class Leaderboard:
    def __init__(self, ports):
        self.ports = ports
        self.state = {"written": [0] * WRITERS, "errors": 0, "words": [], "lost": []}

    def play(self, index):
        from redis.cluster import ClusterNode, RedisCluster
        client = RedisCluster(startup_nodes=[ClusterNode("127.0.0.1", port) for port in self.ports])
        chance, name = random.Random(index), "writer-%d" % index
        while True:
            time.sleep(0.002)
            score = chance.randrange(PLAYERS) * 10 + 5
            try:
                client.zadd(KEY, {name: score})
                held, rank = client.zscore(KEY, name), client.zrevrank(KEY, name)
                # The other writers may have gone past it since then.
                around = client.zrevrange(KEY, max(0, rank - WRITERS), rank + WRITERS, withscores=True)
            except Exception as error:  # Whatever a user of the library would get.
                self.state["errors"] += 1
                self.state["words"] = [*self.state["words"][-99:], "%s: %s" % (type(error).__name__, error)]
                time.sleep(0.01)
                continue
            self.state["written"][index] += 1
            above = PLAYERS - 1 - score // 10  # and perhaps some of the other writers
            scores = [one for _, one in around]
            if held != score or not above <= rank < above + WRITERS or (name.encode(), score) not in around or \
                    scores != sorted(scores, reverse=True):
                self.state["lost"].append("%s with %d has %r, rank %r, among %r" % (name, score, held, rank, around))


def main():
    logging.disable(logging.CRITICAL)
    leaderboard = Leaderboard([int(word) for word in sys.argv[1:]])
    for index in range(WRITERS):
        threading.Thread(target=leaderboard.play, args=(index,), daemon=True).start()
    for _ in sys.stdin:
        print(json.dumps(leaderboard.state), flush=True)


if __name__ == "__main__":
    main()
