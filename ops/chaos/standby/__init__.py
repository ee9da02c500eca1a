"""skein-chaos campaign standby: two clusters in distant regions, of which one follows the other."""
