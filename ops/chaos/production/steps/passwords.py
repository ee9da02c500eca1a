"""An operator changes passwords and deletes users, sometimes while a node is down."""

import contextlib
import dataclasses
from typing import Iterator

import resp
from errors import Unexpected, await_true
from production.cluster import ADMIN, APP, ARCHIVE, Login, Machine, new_password
from production.plugins import OPERATOR, step
from production.stage import Stage
from targets import net


def _change_user(stage: Stage, *words: str) -> None:
    """Repeats the command while the cluster answers that it should be repeated."""
    await_true(lambda: stage.site.admin.on(stage.member(), "acl", *words), stage.fleet.patience,
               "the users cannot be changed")


def _accepts(node: Machine, login: Login) -> bool:
    with node.connect(net.PORT, 10) as client:
        return client.pipeline([("AUTH", *login)]) == [b"OK"]


def rotate(stage: Stage, user: str) -> None:
    """Follows "Changing a password" of the manual. Nodes that have left the cluster keep their configuration."""
    site, cluster = stage.site, stage.cluster
    running = [node for node in cluster.members if node.pid]
    old, new = (user, cluster.passwords[user]), new_password()
    stage.open_sessions(old)
    _change_user(stage, "setuser", user, ">" + new)
    await_true(lambda: all(_accepts(node, (user, new)) for node in running), cluster.patience,
               "a running node refuses the new password")
    cluster.passwords[user] = new
    if user == ARCHIVE:
        site.follower.store_password()
    if user == ADMIN:
        for node in cluster.machines:
            node.access = dataclasses.replace(node.access, login=(ADMIN, new))
            if node not in stage.retired:
                node.directives["requirepass"] = new
    _change_user(stage, "setuser", user, "<" + old[1])
    with contextlib.suppress(Unexpected):  # The check of logins reports a node that keeps the password.
        await_true(lambda: not any(_accepts(node, old) for node in running), 2 * cluster.timeout, "")
    stage.revoke(old, "the replaced password of " + user)
    for node in running:
        with node.client() as client:
            client.call("CLIENT", "KILL", "USER", user)
        node.hang_up()


def add_user(stage: Stage) -> Login:
    """Adds a user with the rules of the application, and logs in as that user everywhere."""
    login = ("guest-%d" % len(stage.revoked), new_password())
    _change_user(stage, "setuser", login[0], *stage.site.manual.users[APP], ">" + login[1])
    stage.open_sessions(login)
    return login


def delete_user(stage: Stage, login: Login) -> None:
    _change_user(stage, "deluser", login[0])
    stage.revoke(login, "the password of a deleted user")


@contextlib.contextmanager
def _one_node_down(stage: Stage) -> Iterator[Machine]:
    """The node returns cut off from the others, so clients reach it before it has caught up."""
    node = stage.member()
    stage.kill(node)
    yield node
    stage.isolate(node)
    stage.note("start %s" % node)
    node.start()
    stage.last(0.8)
    stage.heal()
    stage.start(node)


@step(OPERATOR)
def rotate_passwords(stage: Stage) -> str:
    """Replaces the password of every user."""
    for user in stage.random.sample(list(stage.cluster.passwords), len(stage.cluster.passwords)):
        rotate(stage, user)
    return "all passwords replaced"


@step(OPERATOR)
def rotate_then_fail_over(stage: Stage) -> str:
    """Replaces the follower's password, and then fails over; the follower must log in to the new primary."""
    rotate(stage, ARCHIVE)
    replica = stage.random.choice(stage.roles[stage.primary()])
    stage.note("fail over to %s" % replica)
    stage.fleet.promote(replica)
    return "the follower's password replaced before %s took over" % replica


@step(OPERATOR)
def revoke_while_node_is_down(stage: Stage) -> str:
    """Replaces a password and deletes a user while a node is down; the node then restarts cut off."""
    guest, user = add_user(stage), stage.random.choice((ADMIN, APP))
    with _one_node_down(stage) as node:
        rotate(stage, user)
        delete_user(stage, guest)
    return "the password of %s replaced and a user deleted while %s was down" % (user, node)


@step(OPERATOR)
def revoke_while_node_is_paused(stage: Stage) -> str:
    """Deletes a user while its subscriber's node is paused; a later message must not reach it."""
    guest, (node, other) = add_user(stage), stage.random.sample(stage.cluster.members, 2)
    await_true(lambda: _accepts(node, guest), stage.cluster.patience, "a running node refuses the new user")
    with node.connect(net.PORT, stage.cluster.patience, guest) as subscriber:
        subscriber.call("SUBSCRIBE", "revoked")
        with stage.frozen(node):
            await_true(lambda: other.call("ACL", "DELUSER", guest[0]) is not None, stage.cluster.patience,
                       "the user cannot be deleted")
            other.call("PUBLISH", "revoked", "later")
        stage.revoke(guest, "the password of a deleted user")
        with contextlib.suppress(ConnectionError):
            stage.report("revoked login reads", "%s sent it %r" % (node, subscriber.reply()))
    return "%s deleted while %s was paused" % (guest[0], node)


@step(OPERATOR)
def disable_user(stage: Stage) -> str:
    """Sets a user that is logged in on every port to off."""
    guest = add_user(stage)
    _change_user(stage, "setuser", guest[0], "off")
    stage.revoke(guest, "the password of a disabled user")
    return "%s disabled" % guest[0]


@step(OPERATOR)
def fail_to_change_password(stage: Stage) -> str:
    """Sends a CONFIG SET with a new password and a port that the node may not open; the password must not change."""
    node, password = stage.member(), new_password()
    try:
        node.call("CONFIG", "SET", "requirepass", password, "port", 1)
    except resp.Error:
        stage.revoke((ADMIN, password), "the password of a CONFIG SET that failed")
    else:
        raise Unexpected("%s opens a privileged port" % node)
    for member in stage.cluster.members:
        member.hang_up()
    return "CONFIG SET failed at %s" % node
