# For Bazel 4, which builds without network access. Current Bazel reads MODULE.bazel.
workspace(name = "skein")

# Stubs for what Bazel would download.
local_repository(
    name = "rules_cc",
    path = "ops/bazel/rules_cc",
)

local_repository(
    name = "rules_java",
    path = "ops/bazel/rules_java",
)

local_repository(
    name = "rules_shell",
    path = "ops/bazel/rules_shell",
)

local_repository(
    name = "remote_coverage_tools",
    path = "ops/bazel/coverage_tools",
)

load("//ops/bazel:system.bzl", "system_libraries")

system_libraries(name = "sys")
