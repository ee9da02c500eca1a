"""The folders of node/ in order. Each may depend only on those before it."""

ROOMS = [
    "util",
    "resp",
    "config",
    "log",
    "service",
    "pubsub",
    "api",
    "acl",
    "runtime",
    "stats",
    "shards",
    "search",
    "net",
    "replies",
    "dispatch",
    "scripting",
    "catalog",
    "replication",
    "from_redis",
    "change_feed",
    "to_redis",
    "migration",
    "balance",
    "databases",
    "sentinel",
    "forward",
    "http",
    "commands",
    "server",
    "tests",
]

def later_rooms():
    """The visibility of the calling package's targets: the folders after it, and the program."""
    room = native.package_name().split("/")[1]
    return ["//node:__pkg__"] + ["//node/%s:__subpackages__" % later for later in ROOMS[ROOMS.index(room) + 1:]]
