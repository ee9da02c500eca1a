"""Random commands on sets, lists and sorted sets, for the tests that compare a node with a model."""

SETS, LISTS, SCORES = "defg", "fghi", "hijk"  # the last letters of their keys: others write some of them, too


def member(chance):
    """Mostly a number: SORT wants those, and small sets of them have a form of their own."""
    pick = chance.random()
    if pick < 0.9:
        return str(min(chance.randrange(14), chance.randrange(40)) - 2)
    return chance.choice(("", "text", "x" * 21, "y" * 300, b"\0\xff\r\n"))


def score(chance):
    return chance.choice((*range(-3, 8), 0.25, 1.5, 1.5, 2.0**60, "inf", "-inf"))


def _many(chance, key):
    """Enough to make a value large, or small again."""
    names = ["m%d" % chance.randrange(1500) for _ in range(300)]
    return chance.choice((
        lambda: ["SADD", key(SETS), *names],
        lambda: ["SREM", key(SETS), *names],
        lambda: ["SADD", key(SETS), *range(300)],
        lambda: [chance.choice(("LPUSH", "RPUSH")), key(LISTS), *names],
        lambda: ["LTRIM", key(LISTS), chance.choice((0, 250)), -chance.choice((1, 250))],
        lambda: ["ZADD", key(SCORES), *(word for name in names for word in (score(chance), name))],
        lambda: ["ZREM", key(SCORES), *names],
    ))()


def _of_sets(chance, key):
    def few():
        return [member(chance) for _ in range(chance.choice((1, 1, 2, 9)))]
    return chance.choice((
        lambda: ["SADD", key(SETS), *few()],
        lambda: ["SADD", key(SETS), *few()],
        lambda: ["SADD", key(SETS), *few()],
        lambda: ["SREM", key(SETS), *few()],
        lambda: ["SISMEMBER", key(SETS), member(chance)],
        lambda: ["SMISMEMBER", key(SETS), *few()],
        lambda: ["SCARD", key(SETS)],
        lambda: ["SMEMBERS", key(SETS)],
        lambda: ["SPOP", key(SETS), 100000],
        lambda: ["SMOVE", key(SETS), key(SETS), member(chance)],
        lambda: [chance.choice(("SINTER", "SUNION", "SDIFF")), key(SETS), key(SETS), key(SETS)],
        lambda: [chance.choice(("SINTERSTORE", "SUNIONSTORE", "SDIFFSTORE")), key(SETS), key(SETS), key(SETS)],
    ))()


def _of_lists(chance, key):
    choice = chance.choice

    def few():
        return [member(chance) for _ in range(choice((1, 1, 2, 9)))]

    def index():
        return chance.randrange(-8, 9)
    return choice((
        lambda: [choice(("LPUSH", "RPUSH")), key(LISTS), *few()],
        lambda: [choice(("LPUSH", "RPUSH")), key(LISTS), *few()],
        lambda: [choice(("LPUSHX", "RPUSHX")), key(LISTS), *few()],
        lambda: [choice(("LPOP", "RPOP")), key(LISTS), *choice(([], [0], [3]))],
        lambda: ["LLEN", key(LISTS)],
        lambda: ["LRANGE", key(LISTS), index(), index()],
        lambda: ["LINDEX", key(LISTS), index()],
        lambda: ["LSET", key(LISTS), index(), member(chance)],
        lambda: ["LINSERT", key(LISTS), choice(("BEFORE", "AFTER")), member(chance), member(chance)],
        lambda: ["LREM", key(LISTS), choice((0, 1, -2)), member(chance)],
        lambda: ["LTRIM", key(LISTS), choice((0, 0, 1, -9)), choice((-1, -2, 7))],
        lambda: ["LPOS", key(LISTS), member(chance), *choice(([], ["RANK", -1], ["COUNT", 0]))],
        lambda: ["LMOVE", key(LISTS), key(LISTS), choice(("LEFT", "RIGHT")), choice(("LEFT", "RIGHT"))],
        lambda: ["RPOPLPUSH", key(LISTS), key(LISTS)],
    ))()


def _of_scores(chance, key):
    choice = chance.choice

    def pairs():
        return [word for _ in range(choice((1, 1, 2, 9))) for word in (score(chance), member(chance))]

    def bounds():
        return choice(("-inf", "0", "(1", "1.5")), choice(("+inf", "3", "(4", "(1.5"))

    def span():
        """What ZRANGE takes after its keys."""
        if chance.random() < 0.5:
            return [chance.randrange(-5, 6), chance.randrange(-5, 6), *choice(([], ["REV"]))]
        low, high = bounds()
        return choice(([low, high, "BYSCORE"], [high, low, "BYSCORE", "REV"])) + \
            choice(([], ["LIMIT", chance.randrange(3), choice((-1, 2))]))
    options = ([], [], [], ["NX"], ["XX"], ["GT"], ["LT", "CH"], ["XX", "GT"], ["CH"])
    return choice((
        lambda: ["ZADD", key(SCORES), *choice(options), *pairs()],
        lambda: ["ZADD", key(SCORES), *choice(options), *pairs()],
        lambda: ["ZADD", key(SCORES), *choice(options), *pairs()],
        lambda: ["ZADD", key(SCORES), *choice(options[:6]), "INCR", *pairs()[:2]],
        lambda: ["ZINCRBY", key(SCORES), score(chance), member(chance)],
        lambda: ["ZREM", key(SCORES), member(chance), member(chance)],
        lambda: ["ZSCORE", key(SCORES), member(chance)],
        lambda: ["ZMSCORE", key(SCORES), member(chance), member(chance)],
        lambda: ["ZCARD", key(SCORES)],
        lambda: [choice(("ZRANK", "ZREVRANK")), key(SCORES), member(chance)],
        lambda: ["ZCOUNT", key(SCORES), *bounds()],
        lambda: ["ZRANGE", key(SCORES), *span(), *choice(([], ["WITHSCORES"]))],
        lambda: ["ZRANGESTORE", key(SCORES), key(SCORES), *span()],
        lambda: ["ZREMRANGEBYRANK", key(SCORES), chance.randrange(-3, 4), chance.randrange(-3, 4)],
        lambda: ["ZREMRANGEBYSCORE", key(SCORES), *choice((("5", "9"), ("(1", "2"), ("-inf", "-2")))],
        lambda: [choice(("ZPOPMIN", "ZPOPMAX")), key(SCORES), *choice(([], [2]))],
        lambda: ["ZUNION", 2, key(SCORES), key(SCORES), *choice(([], ["AGGREGATE", "MAX"])), "WITHSCORES"],
        lambda: [choice(("ZUNIONSTORE", "ZINTERSTORE")), key(SCORES), 2, key(SCORES), key("defghijk"),
                 *choice(([], ["AGGREGATE", "MAX"]))],
        lambda: ["ZDIFFSTORE", key(SCORES), 2, key(SCORES), key(SCORES)],
    ))()


def any_command(chance, key):
    """`key(letters)` gives a key that ends with one of these."""
    pick = chance.random()
    if pick < 0.01:
        return _many(chance, key)
    if pick < 0.04:
        return ["SORT", key("defghijk"), *chance.choice(([], ["DESC"])), *chance.choice(([], ["LIMIT", 1, 5])),
                *chance.choice(([], ["STORE", key(LISTS)]))]
    return chance.choice((_of_sets, _of_lists, _of_scores))(chance, key)
