"""Man pages, made from what the programs say of themselves with --help."""

import itertools
import pathlib
import re

from packages import package_chaos, package_files

NODE_FILES = """.SH FILES
.TP
.I /etc/skein/skein.conf
The configuration that the service skein uses.
.TP
.I /var/lib/skein
Its data.
.TP
.I /var/log/skein/skein\\-node.log
Its log.
.TP
.I /usr/share/doc/skein/ops/runbooks
What to do when a node refuses to start or to write: the pages that its messages name.
.SH EXIT STATUS
0 after a clean stop; 1 if it could not go on; 2 if it refused to start.
.SH SEE ALSO
.BR skein\\-admin (1),
.BR skein\\-aof (1),
.BR redis\\-cli (1)
"""
TOOLS = {"skein-aof": "inspects, verifies, repairs and converts the append-only files of a Skein node",
         "skein-admin": "inspects, changes, backs up and restores a Skein cluster"}
TOOL_END = """.SH SEE ALSO
.BR skein\\-node (1)
"""


def escape(text: str) -> str:
    """Text that roff shows as it stands."""
    text = text.replace("\\", "\\e").replace("-", "\\-").replace("'", "\\(aq").replace("`", "\\(ga")
    text = text.replace("^", "\\(ha").replace("~", "\\(ti")
    return "\\&" + text if text.startswith(".") else text


def head(name: str, about: str, build: package_files.Build) -> str:
    # Names of directives and options are copied: no line ends within one.
    return ('.TH %s 1 "%s" "Skein %s" "User Commands"\n.nh\n.ad l\n.SH NAME\n%s \\- %s\n'
            % (escape(name.upper()), build.date().strftime("%Y-%m-%d"), build.version, escape(name), escape(about)))


def verbatim(lines: list[str]) -> str:
    return ".nf\n%s\n.fi\n" % "\n".join(map(escape, lines))


def filled(text: str) -> str:
    """Paragraphs as such; lines that are indented, as they stand."""
    page = ""
    for indented, group in itertools.groupby(text.strip("\n").splitlines(), lambda line: line.startswith(" ")):
        lines = list(group)
        page += verbatim(lines) if indented else "".join(escape(line) + "\n" if line else ".PP\n" for line in lines)
    return page


def node_page(text: str, build: package_files.Build) -> str:
    """skein-node --help: usage, directives as `  --NAME DEFAULT` with their meaning indented below."""
    usage, _, rest = text.partition("\n\n")
    page = head("skein-node", "clustered in-memory data store that speaks Redis' protocol", build)
    page += ".SH SYNOPSIS\n" + verbatim([line.removeprefix("Usage:").strip() for line in usage.splitlines()])
    page += ".SH DESCRIPTION\nOne node of Skein. A configuration file has the syntax of redis.conf.\n.PP\n"
    after_name = False
    for line in rest.splitlines():
        if line.startswith("  --"):
            name, _, default = line.strip().partition(" ")
            page += "%s\n\\fB%s\\fR %s\n" % (".TQ" if after_name else ".TP", escape(name), escape(default))
            after_name = True
            continue
        after_name = False
        if line and not line.startswith(" ") and line.endswith(":"):
            page += ".SH %s\n" % escape(line[:-1].upper())
        else:
            page += escape(line.strip()) + "\n" if line.strip() else ".PP\n"
    return re.sub(r"(\.PP\n)+(?=\.SH|\Z)", "", page) + NODE_FILES


def tool_page(tool: str, build: package_files.Build) -> str:
    """The tool's --help, and that of each of its commands."""
    def ask(*words: str) -> str:
        return package_files.ask(build.programs[tool], *words, "--help")

    usage, _, rest = ask().partition("\n\n")
    page = head(tool, TOOLS[tool], build)
    page += ".SH SYNOPSIS\n%s\n" % escape(usage.removeprefix("Usage:").strip())
    page += ".SH DESCRIPTION\n" + filled(rest)
    for name in re.findall(r"^  ([a-z][a-z-]*) {2,}", rest, re.MULTILINE):
        page += ".SH %s\n%s" % (escape(name.upper()), filled(ask(name)))
    return page + TOOL_END


def chaos_page(build: package_files.Build) -> str:
    def ask(*words: str) -> str:
        """argparse's help without its usage lines, with each option as a tagged paragraph."""
        text = package_files.output("env", "COLUMNS=1000", str(package_chaos.PROGRAM), *words, "--help")
        page = ""
        for line in text.partition("\n\n")[2].splitlines():
            if line.startswith(("  -", "  {")):
                option, _, line = line.strip().partition("  ")
                page += ".TP\n\\fB%s\\fR\n%s" % (escape(option), line and escape(line.strip()) + "\n")
            elif line.endswith(":") and not line.startswith(" "):
                page += ".SS %s\n" % escape(line[:-1].capitalize())
            else:
                page += escape(line.strip()) + "\n" if line else ".PP\n"
        return page

    page = head("skein-chaos", "tests a Skein, Redis or Valkey cluster under load and faults", build)
    page += ".SH SYNOPSIS\n" + verbatim(["skein-chaos [options]", "skein-chaos campaign CONFIGURATION [options]"])
    page += ".SH DESCRIPTION\n" + ask() + ".SH CAMPAIGN\n" + ask("campaign")
    page += ".SH PRODUCTION CAMPAIGN\n" + ask("campaign", "production")
    return page + ".SH FILES\n.TP\n.I /usr/share/doc/skein\\-chaos/chaos.md\nThe manual.\n" + TOOL_END


def write(build: package_files.Build, folder: pathlib.Path) -> None:
    """A page for each program."""
    folder.mkdir(parents=True)
    node = package_files.ask(build.programs["skein-node"], "--help")
    (folder / "skein-node.1").write_text(node_page(node, build), encoding="utf-8")
    (folder / "skein-chaos.1").write_text(chaos_page(build), encoding="utf-8")
    for tool in TOOLS:
        (folder / (tool + ".1")).write_text(tool_page(tool, build), encoding="utf-8")
