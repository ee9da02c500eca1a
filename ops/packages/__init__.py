"""ops/package and ops/image: the Debian packages, the archive and the container image."""
