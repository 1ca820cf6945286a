"""The first paragraph of each report, by its name. It has no results, so that it is true for each run."""

INTRODUCTIONS = {
    "throughput": """\
The table shows how many presigned requests each server answers in a second, for objects of 1 KB to 1 MB.
Rows with one connection show the speed that a single client gets, and rows with 32 the limit of the server.
A ratio above 1 means that BleepStore is faster.""",
    "sdk": """\
The tables show the speed of requests as applications send them: signed by an SDK, with checksums, and also
over HTTPS. The objects have 4 KiB and 1 MiB, and [large objects](large.md) have their own page.""",
    "large": """\
The first table shows how fast each server stores and sends objects of 10 MiB and 100 MB. A ratio above 1
means that BleepStore is faster. The second table shows the limits of the machine, such as its disk and
MD5.""",
    "latency": """\
The first table shows how long a small request waits as the number of clients grows. A ratio above 1 means
that BleepStore answers sooner. The other tables have the rates, the longest waits and the memory of the same
runs.""",
    "multipart": """\
The first table shows how fast one large object is uploaded in parts, and downloaded whole and in ranges.
The second shows the memory that each server needs for that. A ratio above 1 means that BleepStore is faster
or needs less.""",
    "listing": """\
The tables show how long one page of a listing takes, for flat keys, many prefixes and a deep tree. Rows for
the start, middle and end of a bucket show whether the position matters. The other servers have fewer keys
than BleepStore, because they are filled by uploads within a time limit.""",
    "scale": """\
The tables show how listings, GETs and PUTs change as the buckets of one server grow to ten million keys.
Each column is a store of another size. The lines before the tables have the size of each database, and the
time to start.""",
    "disks": """\
The first table shows what it costs to keep the files of a server on three disks instead of one. The others
show how fast a drain empties a disk, and how much longer clients wait during it.""",
    "cluster": """\
The first table shows the processor time that all nodes together need for one request. The second shows the
time of the busiest node, which limits a cluster of separate machines: if it halves, they can serve
twice as many requests. The nodes share one machine here, so the tables show no limits of disks or networks.
`bleepstore:1` is a single server, and the numbers after `cluster` and `minio` count the nodes.""",
    "folders": """\
The first table compares requests to a served folder with `rclone serve s3`; a ratio above 1 means that
BleepStore is faster. Only BleepStore syncs each PUT to the disk. The second
table shows how soon files are listed, and what the scans cost.""",
    "backups": """\
The first table shows how many bytes a backup sends and how long it takes, for the first run, later runs and
an unchanged store. The second shows how much longer clients wait during a backup.""",
    "snapshots": """\
The tables show the time, memory and space that snapshots and forks need. They also show how much longer
clients wait while a snapshot is made or removed, and whether other buckets become slower.""",
    "startup": """\
The table shows how soon each server answers after its start, and its memory when idle and under load.
A ratio above 1 means that BleepStore needs less, and 47.7 MiB are 50 MB. BleepStore reads a YAML
file here, and needs less memory without one. [Idle memory](memory.md) has figures in MB for each Python.""",
    "small_reads": """\
The table compares the processor time of small requests with that of an earlier commit. Each request is sent
by an account and by an IAM user.""",
}
