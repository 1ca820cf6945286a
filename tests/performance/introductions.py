"""The first paragraph of each report, by its name. It states no results, so that it holds for every run."""

INTRODUCTIONS = {
    "throughput": """\
The table shows how many presigned requests each server handles per second, for objects of 1 KB to 1 MB.
Rows with one connection show what a single client sees, and rows with 32 show the server's capacity.
A ratio above 1 means that BleepStore is faster.""",
    "sdk": """\
These requests are sent the way applications send them: signed by an SDK, with checksums, over HTTP or HTTPS.
The objects are 4 KiB and 1 MiB. [Large objects](large.md) have their own page.""",
    "large": """\
The first table shows how fast each server stores and serves objects of 10 MiB and 100 MB. A ratio above 1
means that BleepStore is faster. The last table shows the machine's own limits, such as disk and MD5
speed.""",
    "latency": """\
The first table shows the latency of PUT, GET, LIST and DELETE as the number of clients grows. A ratio above 1
means that BleepStore responds sooner. The other tables show the request rate, maximum latency and peak memory
of the same runs.""",
    "multipart": """\
The first table shows how fast one large object is uploaded in parts, and then downloaded whole and in ranges.
The second shows each server's peak memory. A ratio above 1 means that BleepStore is faster or uses less
memory.""",
    "listing": """\
The tables show how long it takes to list one page, for flat keys, many prefixes and a deep tree. Rows for
the start, middle and end of a bucket show whether the position matters. The other servers hold fewer keys
than BleepStore, because they are filled by uploading for a limited time.""",
    "scale": """\
The tables show how listings, GETs and PUTs change as the buckets of one server grow to ten million keys.
Each column is a store of a different size. The notes above the tables give each store's database size and
startup time.""",
    "disks": """\
The first table shows the cost of spreading a server's files over three disks instead of one. The others
show how fast a drain empties a disk, and how much it slows down clients.""",
    "cluster": """\
The first table shows the CPU time per request, summed over all nodes. The second shows the CPU time of the
busiest node, which is the bottleneck on separate machines: if it halves, the cluster can serve twice as many
requests. The nodes share one machine here, so the tables do not reflect disk or network limits.
`bleepstore:1` is a single server, and the number after `cluster` or `minio` is the number of nodes.""",
    "folders": """\
The first table compares a served folder with `rclone serve s3`. A ratio above 1 means that BleepStore is
faster. Only BleepStore syncs each PUT to disk. The second table shows how soon changed files appear in
listings, and what the scans cost.""",
    "backups": """\
The first table shows how many bytes a backup uploads and how long it takes, for the first run, later runs and
an unchanged store. Each run uploads all database pages that changed since the last full copy, its *base*, so
runs grow until a new base is made. The second table shows how much a backup slows down clients.""",
    "snapshots": """\
The tables show the time, memory and disk space that snapshots and forks need. They also show how much
creating or removing a snapshot slows down clients, and whether other buckets are affected.""",
    "startup": """\
The table shows each server's startup time, and its memory use when idle and under load. A ratio above 1 means
that BleepStore needs less. BleepStore reads a YAML file here, and uses less memory without one.
[Idle memory](memory.md) compares Python versions in MB (50 MB is 47.7 MiB).""",
    "small_reads": """\
The table compares the CPU time of small requests with an earlier commit. Each request is sent by an account
and by an IAM user.""",
}
