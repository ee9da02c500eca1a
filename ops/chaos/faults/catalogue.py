"""All faults by name, and the sets of them that have names."""

from types import ModuleType

from faults import (blackouts, bus, clocks, commands, cuts, delay, disks, large, mixes, modes, moves, pairs, partial,
                    processes, restarts, snapshots, upgrades, wipes, witnesses, zoo)
from faults.fault import Fault
from faults.recovery import damage, full_syncs, outages, stalls
from needs import Need


def _faults(*modules: ModuleType) -> dict[str, Fault]:
    return {one.name: one for module in modules for one in vars(module).values()
            if isinstance(one, Fault) and one.act.__module__ == module.__name__}


LONG = {**_faults(commands, processes, snapshots, disks, wipes, clocks, cuts, delay, bus, upgrades, moves, large, pairs,
                  modes, restarts, witnesses), **{one.name: one for one in mixes.GENERATED}, **_faults(mixes),
        **{one.name: one for one in partial.GENERATED}, **_faults(partial, blackouts)}
RECOVERY = {one.name: one for one in (*full_syncs.FAULTS, *damage.FAULTS, *outages.FAULTS, *stalls.FAULTS)}
FAULTS = {**LONG, **RECOVERY, **_faults(zoo)}
KINDS = {one.kind: [name for name in FAULTS if FAULTS[name].kind == one.kind] for one in FAULTS.values()}
ALIASES = {"freeze-one": "stop-primary", "cut-one-way": "mute-primary"}

# What the short forms of the two suites below leave out.
SHORT = ["clock-jumps", "lag-and-kill", "move-slots", "move-and-kill-both"]
# For running and unsharded clusters, which allow few of those.
SHORT_BASIC = ["failover-by-hand", "kill-primary", "stop-primary", "cut-primary-off"]
# The judge must find nothing before the zoo, and nothing after it.
ZOO = ["calm", *KINDS["zoo"], "calm"]
SUITES = {
    "cluster": ["kill-a-few", "stop-primary", "hostile-connections", "restart-one-by-one", "resize-workers",
                "tls-churn", "tls-restart", "cut-minority", "mute-primary", "restart-all-at-once"],
    "failover": [name for name in (*KINDS["processes"], "failover-by-hand", *KINDS["snapshots"], *KINDS["disks"],
                                   *KINDS["cuts"]) if name not in ("restart-primary", "kill-a-few", "cut-minority")],
}
# With --wires, or else by appendfsync.
SHORT_FAILOVER = {
    "everysec": ["kill-primary", "restart-everything", "terminate-primary", "failover-by-hand", "stop-primary",
                 "hanging-disk"],
    "always": ["kill-replica", "kill-pair", "kill-everything", "kill-primary-in-full-sync", "kill-pair-in-rewrite",
               "slow-disk", "full-disk-of-primary"],
    "wires": ["cut-primary-off", "mute-primary", "cut-replication"],
}
# The rounds of tests/chaos/campaign, in turn. Moves have many variants, and so several turns.
CAMPAIGN = ["move-slots", "cut-link-and-kill-primary", "move-and-another", "switch-quorum", "move-and-another",
            *(one.name for one in mixes.GENERATED), "move-and-another"]


def campaign(quorum: bool) -> list[str]:
    """Other configurations get the same fault for each seed, but for the switch."""
    return [name if quorum or name != "switch-quorum" else "move-slots" for name in CAMPAIGN]


def in_memory_campaign() -> list[str]:
    """The faults that need no AOF, and leave an in-sync copy running. After a stall, the primary may be the last."""
    names = [*CAMPAIGN, *KINDS["restarts"], *KINDS["partial"], "switch-quorum",
             *(one.name for one in stalls.FAULTS if not one.name.endswith("kill-primary"))]
    return [name for name in names if not {Need.RESTART_ALL, Need.DISK} & set(FAULTS[name].needs)]


def in_sync_campaign() -> list[str]:
    """Slots also move key by key and by redis-cli, and whole shards are killed or lose power."""
    names = [*CAMPAIGN, *KINDS["partial"], "kill-pair", "kill-everything", "move-key-by-key", "move-and-kill-source",
             "move-and-kill-target", "move-and-kill-both", "move-and-kill-everything", "reshard",
             "unplug-primary-and-pause-replicas", *2 * KINDS["blackouts"], *5 * ["reshard-and-another"]]
    return [name for name in names if Need.UNPLUG_ALL not in FAULTS[name].needs]
