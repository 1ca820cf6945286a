"""Several disks in one server or node. See ``specs/disks.md``.

No row stores the location of a file. A new file goes to the least full disk, a read tries the disks, and a
delete removes the file from all of them: begin with ``disk_set``. A store with one disk does not import this
package.
"""
