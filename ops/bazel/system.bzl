"""The repository @sys: the libraries of system.BUILD, and in detected.bzl what differs between systems."""

_ABSL_MODULES = [
    "absl_cord",
    "absl_flat_hash_map",
    "absl_statusor",
    "absl_str_format",
    "absl_strings",
    "absl_symbolize",
    "absl_time",
]

# Where GCC on x86-64 knows that a copy has at most a few KiB, it uses string instructions, which are slower than memcpy.
_CALL_MEMCPY = "-mstringop-strategy=libcall"

# GCC collects its garbage less often, which is faster. The large units need this much memory anyway.
_LARGER_HEAP = "--param=ggc-min-heapsize=524288"

_REMEDY = "Run `ops/install up`, or see docs/platforms.md."

def _program(ctx, variable, name):
    """The system's program comes before one in PATH, so that the caller's PATH does not cause a rebuild."""
    if ctx.os.environ.get(variable):
        return ctx.os.environ[variable]
    found = "/usr/bin/" + name if ctx.path("/usr/bin/" + name).exists else ctx.which(name)
    if not found:
        fail("%s is not installed. %s" % (name, _REMEDY))
    return str(found)

def _linkopts(ctx, modules):
    """Abseil is split into dozens of libraries, differently in each release. Current protobuf needs many of them."""
    result = ctx.execute([_program(ctx, "SKEIN_PKG_CONFIG", "pkg-config"), "--libs"] + modules)
    if result.return_code != 0:
        fail(result.stderr + _REMEDY)
    libraries = [word for word in result.stdout.strip().split(" ") if word[:2] in ("-l", "-L")]
    return ["-Wl,--push-state,--as-needed"] + libraries + ["-Wl,--pop-state"]

def _if_supported(ctx, option):
    result = ctx.execute([_program(ctx, "CC", "gcc"), "-Werror", option, "-fsyntax-only", "-xc", "/dev/null"])
    return [option] if result.return_code == 0 else []

def _strictness(ctx):
    """Unless SKEIN_STRICT decides, warnings are errors only with the compiler and the libraries that CI uses."""
    chosen = ctx.os.environ.get("SKEIN_STRICT", "")
    if chosen not in ("", "yes", "no"):
        fail("SKEIN_STRICT must be yes or no, not %r" % chosen)
    debian_12 = ctx.path("/etc/debian_version").exists and ctx.read("/etc/debian_version").startswith("12.")
    tested = debian_12 and "CC" not in ctx.os.environ and ctx.execute(["uname", "-m"]).stdout.strip() == "x86_64"
    return chosen or ("with tested options" if tested else "no")

def _system_libraries_impl(ctx):
    ctx.symlink(ctx.attr._build_file, "BUILD.bazel")
    detected = {
        "ABSL_LINKOPTS": _linkopts(ctx, _ABSL_MODULES),
        "LIBRARY_COPTS": _if_supported(ctx, _CALL_MEMCPY) + _if_supported(ctx, _LARGER_HEAP),
        "PROTOBUF_LINKOPTS": _linkopts(ctx, ["protobuf"]),
        "PROTOC": _program(ctx, "SKEIN_PROTOC", "protoc"),
        "PYTHON": _program(ctx, "SKEIN_PYTHON", "python3"),
        "STRICT": _strictness(ctx),
    }
    ctx.file("detected.bzl", "".join(["%s = %r\n" % item for item in detected.items()]))

system_libraries = repository_rule(
    implementation = _system_libraries_impl,
    attrs = {"_build_file": attr.label(default = "//ops/bazel:system.BUILD")},
    environ = ["CC", "PKG_CONFIG_PATH", "SKEIN_PKG_CONFIG", "SKEIN_PROTOC", "SKEIN_PYTHON", "SKEIN_STRICT"],
    local = True,
)
