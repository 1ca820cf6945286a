"""The files of a database, the disks that hold them, and the folders that commands read and write."""
