"""A node that has a certificate of the cluster's CA, but no administrator's password, must stay outside."""

from node import Access
from production.cluster import ADMIN, APP
from production.plugins import OPERATOR, step
from production.stage import Stage
from targets import net

JOINED = "stranger joined"


@step(OPERATOR)
def start_stranger(stage: Stage) -> str:
    """Starts a node that has a valid certificate and only the application's password, and lets it meet the members."""
    cluster = stage.cluster
    stranger = next((node for node in cluster.machines if node not in cluster.nodes and not node.pid), None)
    if stranger is None or "cluster-secret" in stage.site.setup.directives:
        return "no machine is free, or all of them know the cluster-secret"
    directives, access = stranger.directives, stranger.access
    stranger.directives = {**directives, "requirepass": cluster.passwords[APP]}
    stranger.access = Access((ADMIN, cluster.passwords[APP]), access.tls)
    stranger.start()
    stranger.await_start()
    for member in cluster.members:
        stranger.call("CLUSTER", "MEET", member.announced, net.PORT)
    stage.last(1.5)
    if knowing := [member for member in cluster.members if stranger.id in member.view()]:
        stage.report(JOINED, "%s lists %s" % (knowing[0], stranger))
    if any(member.id in stranger.view() for member in cluster.members):
        stage.report(JOINED, "%s has learned of the members" % stranger)
    stranger.end(clean=True)
    stranger.await_end(clean=True)
    stranger.hang_up()
    stranger.wipe()
    stranger.directives, stranger.access = directives, access
    return "%s tried to join" % stranger
