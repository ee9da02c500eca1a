"""What must hold after a fault. Each check returns findings and leaves the cluster as it is."""
