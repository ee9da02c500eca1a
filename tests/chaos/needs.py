"""What a fault may need of a target."""

import enum


class Need(enum.Enum):
    """Each value tells a user what is missing, unless the target has a more exact reason."""

    KILL = "control of the processes: a local fleet, --containers or --pods"
    STAY_DOWN = "processes that stay down until they are started: a local fleet or --containers"
    FREEZE = "processes that can be frozen: a local fleet or --containers"
    LOCAL = "a local fleet"
    SKEIN = "a local fleet of skein-node"
    DISK = "a local fleet of skein-node, and a C compiler or --faulty-disk"
    CLOCK = "a local fleet and a C compiler"
    POWER = "a local fleet with --linearizable, a C compiler, and extended attributes in TMPDIR"
    CUT = "a local fleet with --wires or --namespaces, or --containers"
    DELAY = "a local fleet with --wires"
    SEEDS = "a local fleet of skein-node with --namespaces"
    TLS = "a local fleet of skein-node with --tls"
    UPGRADE = "a local fleet with --upgrade-from"
    LOAD = "clients, which --idle leaves out"
    LOG = "appendonly yes on every node"
    REPLICAS = "a replica of every primary"
    MAJORITY = "three primaries or more"
    MOVE = "two primaries or more that know CLUSTER MIGRATESLOTS or MIGRATE"
    ATOMIC = "servers that know CLUSTER MIGRATESLOTS"
    BY_KEY = "servers that take MIGRATE, which write-commit quorum refuses"
    QUORUM = "servers that know write-commit quorum"
    RECOVERY = "tests/chaos/campaign"
    LINEAR = "--linearizable, or write-commit quorum"
