"""The modes of ops/bench, and the servers, data and loads that they use."""
