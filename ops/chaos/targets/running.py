"""Target: a running cluster that is reached by its address. Containers and pods build on this."""

import argparse
import os
import ssl
from typing import Sequence

from errors import NO_ANSWER, CannotRun, Unexpected, await_none
from fleet import Fleet
from judge import placement
from needs import Need
from node import Access, Node, Row
from targets import user_commands
from targets.net import Network

PASSWORD = "REDISCLI_AUTH"


def open_fleet(options: argparse.Namespace) -> Fleet:
    access = access_of(options)
    first = Node("%s:%d" % options.cluster, options.cluster, access)
    rows = _view(first).values()
    nodes = [user_commands.CommandNode(first.address if "myself" in row.flags else row.address, access, row,
                                       [peer for peer in rows if peer is not row], options) for row in rows]
    fleet = adopt("the running cluster of %s" % first, sorted(nodes, key=lambda node: node.address), Network(),
                  user_commands.offers(options), options)
    fleet.net = user_commands.CommandNetwork(fleet.timeout)
    return fleet


def access_of(options: argparse.Namespace) -> Access:
    password = os.environ.get(PASSWORD)
    if options.user and not password:
        raise CannotRun("--user needs a password in the environment variable " + PASSWORD)
    context = None
    # The nodes of a cluster often share the certificate of the address that the user gave.
    names = (*(options.tls_name or ()), *(options.cluster or ())[:1])
    if options.tls:
        try:
            context = ssl.create_default_context(cafile=options.cacert)
            context.check_hostname = "*" not in names
            if options.cert:
                context.load_cert_chain(options.cert, options.key)
        except OSError as error:
            raise CannotRun("cannot read --cacert, --cert or --key: %s" % error) from None
    return Access(tuple(word for word in (options.user, password) if word), context, names)


def adopt(place: str, nodes: Sequence[Node], net: Network, offers: set[Need], options: argparse.Namespace) -> Fleet:
    """Makes sure that these nodes are one healthy cluster, and all of it. Changes nothing."""
    if options.clean_up:  # It makes do with the nodes that reply.
        return Fleet(place, list(filter(_replies, nodes)) or nodes, net, offers, options.timeout)
    for node in nodes:
        known = _view(node)
        me = node.myself()
        node.id, node.witness = me.id, "witness" in me.flags
    if sorted(known) != sorted(node.id for node in nodes):
        raise CannotRun("%s is in a cluster of %d nodes, and those are not the %d that were named" % (
            nodes[-1], len(known), len(nodes)))
    fleet = Fleet(place, nodes, net, offers, options.timeout)
    try:
        await_none(lambda: fleet.why_not_well() or "; ".join(map(str, placement.owners(fleet))), fleet.timeout)
    except Unexpected as error:
        raise CannotRun("the cluster is not healthy before the run: %s" % error) from None
    return fleet


def _replies(node: Node) -> bool:
    try:
        return node.serves()
    except NO_ANSWER:
        return False


def _view(node: Node) -> dict[str, Row]:
    try:
        return node.view()
    except NO_ANSWER as error:
        hint = " (the password is read from %s)" % PASSWORD if str(error).startswith(("NOAUTH", "WRONGPASS")) else ""
        raise CannotRun("%s does not reply to CLUSTER NODES: %s%s" % (node, error, hint)) from None
