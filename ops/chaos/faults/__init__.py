"""What is done to a cluster. A fault takes a Scene, leaves the cluster healthy, and returns what it saw in words."""
