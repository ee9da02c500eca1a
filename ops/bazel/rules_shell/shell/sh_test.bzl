"""Forwards to the native rule of Bazel 4."""

def sh_test(**kwargs):
    native.sh_test(**kwargs)
