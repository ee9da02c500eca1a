"""The steps of the production campaign: functions with @plugins.step, or lists of plugins.Step."""
