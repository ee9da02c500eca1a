"""ops/test: its stages and linters."""
