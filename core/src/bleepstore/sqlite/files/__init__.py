"""The files of a database, such as its write-ahead log, and the disks that hold them."""
