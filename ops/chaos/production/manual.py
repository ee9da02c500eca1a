"""Reads the recommended configuration from docs/production.md, so that the campaign cannot test another one."""

import dataclasses
import re
import shlex

import installation
from errors import CannotRun

PAGE = "docs/production.md"
ALERTS = "deploy/monitoring/alerts.yaml"


@dataclasses.dataclass(frozen=True)
class Manual:
    directives: dict[str, str]  # of skein.conf
    users: dict[str, list[str]]  # the ACL rules of each user, without its password
    follower: list[str]  # the options of skein-admin backup, from --user on
    alert_files: list[str]  # the text of each file with Prometheus rules


def blocks(page: str) -> dict[str, str]:
    """The page's code blocks, by their labels."""
    return dict(re.findall(r"^```\w+ (\S+)\n(.*?)^```", page, re.MULTILINE | re.DOTALL))


def parse(page: str, alerts: str) -> Manual:
    labelled = blocks(page)

    def find(label: str, pattern: str) -> list[str]:
        found = re.findall(pattern, labelled.get(label, "").replace("\\\n", ""), re.MULTILINE)
        if not found:
            raise CannotRun("the block '%s' of %s is missing, or has nothing like %s" % (label, PAGE, pattern))
        return found

    settings = find("each-host", r"(?s)/skein\.conf <<EOF\n(.*?)^EOF")[0]
    users = map(shlex.split, find("users", r" setuser (.*) -x$"))
    return Manual(directives=dict(re.findall(r"(?m)^([\w-]+) (.*)", settings)),
                  users={name: rules for name, *rules in users},
                  follower=shlex.split(find("follower", r"skein-admin backup .* (--user .*)")[0]),
                  alert_files=[alerts])


def read() -> Manual:
    return parse(*(installation.document(path).read_text(encoding="utf-8") for path in (PAGE, ALERTS)))
