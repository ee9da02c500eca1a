"""ops/up, ops/status and ops/down."""
