"""Checks that files include only the project headers that their BUILD file's dependencies provide."""

import argparse
import pathlib
import re
import sys

PROJECT_INCLUDE = re.compile(r'^#include "((?:bus|node|ops|proto|storage|tests)/.*\.h)"', re.MULTILINE)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("stamp", type=pathlib.Path, help="created if the check passes")
    parser.add_argument("files", nargs="*", type=pathlib.Path)
    parser.add_argument("--allowed", nargs="*", default=[], metavar="HEADER")
    options = parser.parse_args()
    errors = ["%s includes %s: add that header's library to the dependencies in BUILD.bazel" % (file, header)
              for file in options.files for header in PROJECT_INCLUDE.findall(file.read_text(encoding="utf-8"))
              if header not in options.allowed]
    if errors:
        sys.exit("\n".join(errors))
    options.stamp.touch()


if __name__ == "__main__":
    main()
