"""Lets defs.bzl export built-in symbols under their own names."""

builtin = struct(CcInfo = CcInfo, cc_common = cc_common)
