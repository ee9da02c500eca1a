"""ops/compile-commands: writes compile_commands.json, for clangd and other tools.

Bazel compiles joined sources, so its own commands do not name the files that people edit.
"""

import argparse
import json
import sys

from toolchain import bazel


def flags() -> list[str]:
    """Compiler options that fit every source. Builds the generated headers that they refer to."""
    if bazel.build("-c", "opt", *bazel.query("query", "kind(genrule, //...)")) != 0:
        raise RuntimeError("the generated headers failed to build")
    return ["-std=c++20", "-fno-strict-aliasing", "-Wall", "-Wextra", "-iquote", ".",
            "-iquote", str(bazel.output_folder("-c", "opt"))]


def main() -> None:
    argparse.ArgumentParser(prog="ops/compile-commands", description=__doc__).parse_args()
    try:
        options = flags()
    except (OSError, RuntimeError) as error:
        sys.exit("ops/compile-commands: %s (ops/install installs the build tools)" % error)
    entries = [{"directory": str(bazel.ROOT), "file": name, "arguments": ["g++", *options, "-c", name]}
               for name in bazel.tracked_files() if name.endswith(".cc")]
    path = bazel.ROOT / "compile_commands.json"
    path.write_text(json.dumps(entries, indent=1) + "\n", encoding="utf-8")
    print("%s: %d sources" % (path, len(entries)))


if __name__ == "__main__":
    main()
