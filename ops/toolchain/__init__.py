"""Chooses, installs and runs Bazel and the compiler."""
