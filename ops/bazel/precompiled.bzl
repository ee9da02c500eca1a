"""Precompiled system headers for the dev and sanitizer builds, where parsing them takes a third of the compile time.

The optimised build does not use them, so it still reports a missing #include.
"""

load("@bazel_tools//tools/cpp:toolchain_utils.bzl", "find_cpp_toolchain")
load("@rules_cc//cc:defs.bzl", "CcInfo", "cc_common")

def _precompiled_header_impl(ctx):
    toolchain = find_cpp_toolchain(ctx)
    features = cc_common.configure_features(ctx = ctx, cc_toolchain = toolchain, requested_features = ctx.features)
    flags = cc_common.get_memory_inefficient_command_line(
        feature_configuration = features,
        action_name = "c++-compile",
        variables = cc_common.create_compile_variables(
            cc_toolchain = toolchain,
            feature_configuration = features,
            user_compile_flags = ctx.fragments.cpp.copts + ctx.fragments.cpp.cxxopts + ctx.attr.copts,
            use_pic = True,
        ),
    )
    output = ctx.actions.declare_file(ctx.label.name + ".pch")

    # Clang records the absolute path of a source file, which would be that of this action's sandbox.
    ctx.actions.run_shell(
        command = '"$@" -fpch-instantiate-templates -Xclang -fno-pch-timestamp -x c++-header - -o %s < %s' %
                  (output.path, ctx.file.src.path),
        arguments = [toolchain.compiler_executable] + flags,
        inputs = depset([ctx.file.src, ctx.file.versions], transitive = [toolchain.all_files]),
        outputs = [output],
        mnemonic = "PrecompileHeader",
        use_default_shell_env = True,
    )
    headers = depset([output, ctx.file.ignorelist])
    return [CcInfo(compilation_context = cc_common.create_compilation_context(headers = headers))]

precompiled_header = rule(
    implementation = _precompiled_header_impl,
    attrs = {
        "src": attr.label(allow_single_file = True),
        "copts": attr.string_list(),
        "ignorelist": attr.label(allow_single_file = True, doc = "Also made available to the dependent targets."),
        "versions": attr.label(allow_single_file = True, doc = "Changes whenever the system headers do."),
        "_cc_toolchain": attr.label(default = "@bazel_tools//tools/cpp:current_cc_toolchain"),
    },
    fragments = ["cpp"],
    toolchains = ["@bazel_tools//tools/cpp:toolchain_type"],
)

def _if_sanitized(values):
    return select({
        "//ops/bazel:precompiled_address": values,
        "//ops/bazel:precompiled_none": values,
        "//ops/bazel:precompiled_thread": values,
        "//conditions:default": [],
    })

def sanitizer_copts(optimised = False):
    """The options of a target that has sanitizer_deps(optimised) among its dependencies."""
    level = "O1" if optimised else "O0"
    return _if_sanitized([
        "-" + level,
        "-include-pch",
        "$(BINDIR)/ops/bazel/system_%s.pch" % level,
        "-fsanitize-ignorelist=ops/bazel/ubsan_ignorelist.txt",
    ])

def sanitizer_deps(optimised = False):
    return _if_sanitized(["//ops/bazel:system_O1" if optimised else "//ops/bazel:system_O0"])
