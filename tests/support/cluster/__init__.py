"""The nodes of a cluster, and their disks, clocks and network."""
