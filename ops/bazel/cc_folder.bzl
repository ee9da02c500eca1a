"""The targets of a folder of C++ sources and its subfolders, found by file name."""

load("@rules_cc//cc:defs.bzl", "cc_binary", "cc_library", "cc_test")
load("@sys//:detected.bzl", "LIBRARY_COPTS", "PYTHON")
load(":precompiled.bzl", "sanitizer_copts", "sanitizer_deps")

# Fewer than join_sources.py puts into a unit, to leave room for sources that it must keep apart.
_SOURCES_PER_OUTPUT = 16
_SPARE_OUTPUTS = 4

def _joined_sources_impl(ctx):
    sources = ctx.files.srcs
    count = min(len(sources), len(sources) // _SOURCES_PER_OUTPUT + _SPARE_OUTPUTS)
    outputs = [ctx.actions.declare_file("%s_%d.cc" % (ctx.label.name, index)) for index in range(count)]
    ctx.actions.run(
        executable = PYTHON,
        arguments = [ctx.actions.args().add(ctx.file._tool).add_all(sources).add_all("--to", outputs)],
        inputs = sources + [ctx.file._tool],
        outputs = outputs,
        mnemonic = "JoinSources",
    )
    return [DefaultInfo(files = depset(outputs))]

_joined_sources = rule(
    implementation = _joined_sources_impl,
    attrs = {
        "srcs": attr.label_list(allow_files = [".cc"]),
        "_tool": attr.label(default = "//ops/bazel:join_sources.py", allow_single_file = True),
    },
)

def _joined(name, sources):
    if len(sources) < 2:
        return sources
    _joined_sources(name = name + "_joined", srcs = sources)
    return [name + "_joined"]

def _filter(included, excluded):
    return ["--gtest_filter=%s-%s" % (":".join(included), ":".join(excluded))]

def joined_test(name, srcs, deps, slow = [], sanitized = ["*"], copts = [], **others):
    """One GoogleTest binary.

    Args:
      name: ends in "tests", which .bazelrc relies on.
      srcs: the test sources.
      deps: as for cc_test.
      slow: patterns of the cases that run only with --config=slow.
      sanitized: patterns of the only cases that a sanitizer build runs without --config=slow.
      copts: as for cc_test.
      **others: as for cc_test.
    """
    cc_test(
        name = name,
        srcs = _joined(name, srcs),
        args = select({
            "//:sanitizer_address": _filter(sanitized, slow),
            "//:sanitizer_thread": _filter(sanitized, slow),
            "//conditions:default": _filter(["*"], slow),
        }),
        copts = copts + sanitizer_copts(),
        deps = deps + ["//:allocator", "@sys//:gtest_main"] + sanitizer_deps(),
        **others
    )

def cc_folder(
        name,
        deps = [],
        generated = [],
        exclude = [],
        hot = False,
        test_support = [],
        test_deps = [],
        **test_options):
    """Declares these targets:

    NAME             the library, compiled as a few joined units
    testing          test support: *_testing.h, *_testing.cc and test_support
    tests            all *_test.cc
    X_fuzz, X_bench  a program for each X_fuzz.cc and X_bench.cc

    Args:
      name: of the library.
      deps: of the library.
      generated: generated files that the library includes.
      exclude: files that belong to other targets.
      hot: tests spend their time in this code, so sanitizer builds optimise it. That doubles its compile time.
      test_support: further files that only tests use.
      test_deps: of tests, test support, fuzzers and benchmarks.
      **test_options: as for joined_test. Tests tagged "threads" also run under ThreadSanitizer.
    """
    support = native.glob(["**/*_testing.h", "**/*_testing.cc"] + test_support, exclude = exclude)
    tests = native.glob(["**/*_test.cc"], exclude = exclude)
    fuzzers = native.glob(["**/*_fuzz.cc"], exclude = exclude)
    benchmarks = native.glob(["**/*_bench.cc"], exclude = exclude)
    others = exclude + support + tests + fuzzers + benchmarks
    headers = native.glob(["**/*.h"], exclude = others)

    cc_library(
        name = name,
        srcs = _joined(name, native.glob(["**/*.cc"], exclude = others)) + generated,
        hdrs = headers,
        copts = sanitizer_copts(hot) + LIBRARY_COPTS,
        deps = deps + sanitizer_deps(hot),
    )
    cc_library(
        name = "testing",
        testonly = True,
        srcs = _joined("testing", [file for file in support if file.endswith(".cc")]),
        hdrs = [file for file in support if file.endswith(".h")],
        copts = sanitizer_copts(),
        deps = [name, "//tests:sanitized", "@sys//:gmock"] + test_deps + sanitizer_deps(),
    )
    if tests:
        joined_test(name = "tests", srcs = tests, deps = [":testing"], **test_options)
    for source in fuzzers:
        cc_binary(
            name = source[:-len(".cc")],
            testonly = True,
            srcs = [source],
            copts = sanitizer_copts(),
            linkopts = ["-fsanitize=fuzzer"],
            tags = ["fuzz", "manual"],
            deps = [":testing"],
        )
    for source in benchmarks:
        cc_binary(
            name = source[:-len(".cc")],
            testonly = True,
            srcs = [source],
            tags = ["manual"],
            deps = [":testing", "//:allocator", "@sys//:benchmark"],
        )
