"""Concatenates sources into a few translation units with join_sources.py."""

load("@sys//:detected.bzl", "PYTHON")

# For sources that join_sources.py must keep apart. Outputs that it does not need stay empty.
_SPARE_OUTPUTS = 4

def _joined_sources_impl(ctx):
    sources = [file for file in ctx.files.srcs if file.extension == "cc"]
    headers = [file for file in ctx.files.srcs if file.extension == "h"]
    count = max(1, min(len(sources), len(sources) * 3 // (2 * ctx.attr.limit) + _SPARE_OUTPUTS))
    outputs = [ctx.actions.declare_file("%s_%d.cc" % (ctx.label.name, index)) for index in range(count)]
    arguments = ctx.actions.args().add(ctx.file._tool).add_all(sources).add("--limit", ctx.attr.limit)
    ctx.actions.run(
        executable = PYTHON,
        arguments = [arguments.add_all("--headers", headers).add_all("--to", outputs)],
        inputs = ctx.files.srcs + [ctx.file._tool],
        outputs = outputs,
        mnemonic = "JoinSources",
    )
    return [DefaultInfo(files = depset(outputs))]

_joined_sources = rule(
    implementation = _joined_sources_impl,
    attrs = {
        "srcs": attr.label_list(allow_files = True),
        "limit": attr.int(),
        "_tool": attr.label(default = "//ops/bazel:join_sources.py", allow_single_file = True),
    },
)

def joined(name, sources, limit = 28, testonly = False):
    """The `srcs` of the target `name`: units of at most `limit` sources."""
    if len(sources) < 2:
        return sources
    _joined_sources(name = name + "_joined", srcs = sources, limit = limit, testonly = testonly)
    return [name + "_joined"]
