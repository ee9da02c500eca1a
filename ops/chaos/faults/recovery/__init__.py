"""Faults after which the cluster or its operator must choose among copies. Each leaves an intact copy."""
