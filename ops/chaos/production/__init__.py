"""The production campaign: the configuration of docs/production.md under faults and an operator's steps."""
