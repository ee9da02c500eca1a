"""The checks of the production campaign: a subclass of plugins.Check in each file."""
