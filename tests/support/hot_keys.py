"""Reads the report of HOTKEYS."""


def pairs(flat: list) -> dict:
    return dict(zip(flat[::2], flat[1::2]))


def report(node) -> dict:
    return {name.decode(): value for name, value in pairs(node.call("HOTKEYS", "GET")[0]).items()}
