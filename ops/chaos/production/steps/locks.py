"""An operator changes how commands lock their data."""

from production.plugins import OPERATOR, step
from production.stage import Stage


@step(OPERATOR)
def toggle_slot_locks(stage: Stage) -> str:
    """Switches slot-locks off and on three times on every node."""
    settings = {node: node.call("CONFIG", "GET", "slot-locks") for node in stage.cluster.members}
    for value in 3 * ("no", "yes"):
        stage.note("set slot-locks to " + value)
        for node in settings:
            node.call("CONFIG", "SET", "slot-locks", value)
        stage.last(0.25)
    for node, setting in settings.items():
        node.call("CONFIG", "SET", *setting)
    return "slot-locks switched off and on three times on %d nodes" % len(settings)
