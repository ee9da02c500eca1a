"""An operator starts the whole cluster on older directories."""

import itertools
import time

import older_cluster
from errors import await_true
from production.checks.archive import restore_target
from production.plugins import FINAL, step
from production.stage import Stage
from slots import slot_of


def _write_to_each_shard(stage: Stage) -> list[str]:
    keys = []
    for primary in stage.fleet.roles():
        slots = primary.slots()
        keys.append(next(key for key in map("newer-%d".__mod__, itertools.count()) if slot_of(key) in slots))
        await_true(lambda: primary.accepts("SET", keys[-1], 1), stage.fleet.patience, "%s accepts no writes" % primary)
    return keys


def _await_archive(stage: Stage) -> int:
    """Waits until the archive has passed a millisecond that is later than every write so far, and returns that."""
    now = time.time() + 0.01

    def is_archived() -> bool:
        return all(int(node.info("persistence").get("last_archived_time", 0)) > now for node in stage.fleet.roles())
    await_true(is_archived, stage.fleet.patience, "the follower does not catch up", 0.2)
    return int(now * 1000)


@step(FINAL)
def start_older_source(stage: Stage) -> str:
    """Starts all nodes on older directories; the standby and the archive must keep the newer writes."""
    assert stage.standby is not None
    fleet, standby, follower = stage.fleet, stage.standby, stage.site.follower
    older_cluster.copy_directories(fleet)
    follower.start()
    _await_archive(stage)
    keys = _write_to_each_shard(stage)
    written = _await_archive(stage)

    def standby_has_keys() -> bool:
        return all(standby.node.call("EXISTS", key) for key in keys)
    await_true(standby_has_keys, fleet.patience, "the standby does not catch up", 0.1)
    stage.note("start all nodes on older directories")
    older_cluster.exchange_directories(fleet)
    older_cluster.follow_doctor(fleet)
    await_true(lambda: standby.link.process.poll() is not None or not standby_has_keys(), fleet.patience,
               "the link does not notice that its source is older", 0.1)
    if standby_has_keys():
        standby.link.finish(2)
    else:
        stage.report("standby rolled back", "a source with older directories has deleted newer keys")

    _await_archive(stage)  # The times before its new snapshots cannot be restored.
    restored = _await_archive(stage)
    follower.stop()
    with restore_target(stage) as target:
        for millis, expected in (written, len(keys)), (restored, 0):
            stage.site.admin.run("restore", follower.archive, "127.0.0.1:%d" % target.port, "--to-time", millis,
                                 "--replace")
            if (found := target.call("EXISTS", *keys)) != expected:
                stage.report("restore differs", "%d of the newer keys instead of %d" % (found, expected))
    return "the cluster runs on older directories"
