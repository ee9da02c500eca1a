"""The Kubernetes test bed: see ../README.md."""
