/* Logs what a process and its children do to the files below a folder, in the order in which it happens.
 *
 * Preloaded into a server (LD_PRELOAD). DISK_ROOT is the folder, DISK_LOG a file that is mapped by all
 * processes: a struct header, then records (struct record and three strings). A change is logged when it has
 * happened, a sync when it begins and again when it has ended, a reply before it is sent: so what a sync is
 * said to cover was there before, and what a client knows comes after. No sync begins between a change and its
 * record: another process may have seen the change, and rely on its own sync to keep it.
 *
 * What is changed through a shared mapping is not seen; nothing of the server's data is written so.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

enum { CREATE = 1, MAKE_FOLDER, WRITE, TRUNCATE, RENAME, UNLINK, SYNC_BEGINS, SYNC_ENDS, REPLY, LINK };

enum { DIRECT = 256 }; /* added to WRITE if the file has O_DIRECT */
enum { HEADER = 128 }; /* bytes before the first record */

struct header {
    uint64_t end; /* of the records, counted from the first */
    uint64_t has_mutex;
    pthread_mutex_t changing; /* held for a change and its record, by one thread of all processes */
};

struct record {
    uint32_t length, kind; /* the kind is written last: zero is a record that was never finished */
    uint64_t inode, offset;
    uint32_t path, other, data; /* lengths of the strings that follow */
    uint32_t thread;
};

static char *mapped;
static struct header *header;
static uint64_t room;
static char root[PATH_MAX];
static size_t root_length;

#define REAL(name) ((typeof(&name))dlsym(RTLD_NEXT, #name))
#define NEXT(name)                                                                                          \
    static typeof(&name) real;                                                                              \
    if (!real)                                                                                              \
    real = REAL(name)

[[gnu::constructor]] static void begin(void) {
    const char *path = getenv("DISK_LOG"), *folder = getenv("DISK_ROOT");
    if (!path || !folder)
        return;
    int fd = REAL(open)(path, O_RDWR | O_CLOEXEC);
    struct stat found;
    if (fd < 0 || fstat(fd, &found) < 0)
        abort();
    room = found.st_size;
    mapped = mmap(NULL, room, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (mapped == MAP_FAILED)
        abort();
    header = (struct header *)mapped;
    flock(fd, LOCK_EX);
    if (!header->has_mutex) {
        pthread_mutexattr_t kind;
        pthread_mutexattr_init(&kind);
        pthread_mutexattr_setpshared(&kind, PTHREAD_PROCESS_SHARED);
        pthread_mutexattr_setrobust(&kind, PTHREAD_MUTEX_ROBUST);
        pthread_mutex_init(&header->changing, &kind);
        header->has_mutex = 1;
    }
    REAL(close)(fd); /* ends the lock */
    root_length = strlen(folder);
    memcpy(root, folder, root_length + 1);
}

static void lock(void) {
    if (mapped && pthread_mutex_lock(&header->changing) == EOWNERDEAD)
        pthread_mutex_consistent(&header->changing); /* a killed process had it */
}

static void unlock(void) {
    if (mapped)
        pthread_mutex_unlock(&header->changing);
}

static bool below(const char *path) {
    return mapped && path && !strncmp(path, root, root_length) && path[root_length] == '/';
}

static void note(uint32_t kind, uint64_t inode, uint64_t offset, const char *path, const char *other,
                 const void *data, size_t size) {
    int kept = errno;
    struct record head = {.inode = inode, .offset = offset, .data = size, .thread = gettid()};
    head.path = path ? strlen(path) : 0;
    head.other = other ? strlen(other) : 0;
    uint64_t whole = (sizeof head + head.path + head.other + size + 7) / 8 * 8;
    head.length = whole;
    uint64_t at = __atomic_fetch_add(&header->end, whole, __ATOMIC_SEQ_CST) + HEADER;
    if (at + whole > room)
        abort();
    char *to = mapped + at;
    memcpy(to, &head, sizeof head);
    to += sizeof head;
    memcpy(to, path ? path : "", head.path);
    memcpy(to + head.path, other ? other : "", head.other);
    memcpy(to + head.path + head.other, data ? data : "", size);
    __atomic_store_n(&((struct record *)(mapped + at))->kind, kind, __ATOMIC_SEQ_CST);
    errno = kept;
}

/* Whether a descriptor is of a file or a folder below the root; its name and number. */
static bool ours(int fd, char *path, uint64_t *inode) {
    struct stat found;
    if (!mapped)
        return false;
    int kept = errno;
    bool is = false;
    char name[64];
    if (!fstat(fd, &found) && (S_ISREG(found.st_mode) || S_ISDIR(found.st_mode))) {
        snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
        ssize_t length = readlink(name, path, PATH_MAX - 1);
        if (length > 0) {
            path[length] = 0;
            *inode = found.st_ino;
            is = below(path) || !strcmp(path, root);
        }
    }
    errno = kept;
    return is;
}

static void changed(int fd, uint32_t kind, uint64_t offset, const void *data, size_t size) {
    char path[PATH_MAX];
    uint64_t inode;
    if (!ours(fd, path, &inode))
        return;
    if (kind == WRITE && fcntl(fd, F_GETFL) & O_DIRECT)
        kind += DIRECT;
    note(kind, inode, offset, path, NULL, data, size);
}

static void replying(int fd, const struct iovec *pieces, int count) {
    struct stat found;
    int kept = errno;
    if (mapped && count > 0 && pieces[0].iov_len > 9 && !memcmp(pieces[0].iov_base, "HTTP/1.1 ", 9) &&
        !fstat(fd, &found) && S_ISSOCK(found.st_mode)) {
        size_t size = pieces[0].iov_len;
        note(REPLY, 0, 0, NULL, NULL, pieces[0].iov_base, size < 8192 ? size : 8192);
    }
    errno = kept;
}

/* --- files ------------------------------------------------------------------------------------------- */

/* The whole path of a name in an open folder. */
static const char *path_at(int folder, const char *name, char *path) {
    if (!mapped || !name || name[0] == '/' || folder == AT_FDCWD)
        return name;
    int kept = errno;
    char link[64];
    snprintf(link, sizeof link, "/proc/self/fd/%d", folder);
    ssize_t length = readlink(link, path, PATH_MAX - 1);
    errno = kept;
    if (length <= 0)
        return name;
    snprintf(path + length, PATH_MAX - length, "/%s", name);
    return path;
}

static int opened(int folder, const char *name, int flags, mode_t mode) {
    static int (*real)(int, const char *, int, ...);
    if (!real)
        real = dlsym(RTLD_NEXT, "openat64");
    char whole[PATH_MAX];
    const char *path = flags & (O_CREAT | O_TRUNC) ? path_at(folder, name, whole) : NULL;
    if (!below(path))
        return real(folder, name, flags, mode);
    struct stat found;
    lock();
    int kept = errno, made = (flags & O_CREAT) && lstat(path, &found) < 0;
    errno = kept;
    int fd = real(folder, name, flags, mode);
    if (fd >= 0 && made && !fstat(fd, &found))
        note(CREATE, found.st_ino, 0, path, NULL, NULL, 0);
    if (fd >= 0 && (flags & O_TRUNC))
        changed(fd, TRUNCATE, 0, NULL, 0);
    unlock();
    return fd;
}

#define OPEN(name, folder, ...)                                                                             \
    int name(__VA_ARGS__, int flags, ...) {                                                                 \
        va_list rest;                                                                                       \
        va_start(rest, flags);                                                                              \
        mode_t mode = flags & (O_CREAT | O_TMPFILE) ? va_arg(rest, mode_t) : 0;                             \
        va_end(rest);                                                                                       \
        return opened(folder, path, flags, mode);                                                           \
    }
OPEN(open, AT_FDCWD, const char *path)
OPEN(open64, AT_FDCWD, const char *path)
OPEN(openat, folder, int folder, const char *path)
OPEN(openat64, folder, int folder, const char *path)

/* Where the last write ended, or the next one begins if it does not append; -1 for what has no places. */
static off_t position(int fd) {
    int kept = errno;
    off_t at = mapped ? lseek(fd, 0, SEEK_CUR) : -1;
    errno = kept;
    return at;
}

ssize_t write(int fd, const void *data, size_t size) {
    NEXT(write);
    replying(fd, &(struct iovec){(void *)data, size}, 1);
    if (position(fd) < 0)
        return real(fd, data, size);
    lock();
    ssize_t done = real(fd, data, size);
    if (done > 0)
        changed(fd, WRITE, position(fd) - done, data, done);
    unlock();
    return done;
}

#define PWRITE(name)                                                                                        \
    ssize_t name(int fd, const void *data, size_t size, off_t offset) {                                     \
        NEXT(name);                                                                                         \
        lock();                                                                                             \
        ssize_t done = real(fd, data, size, offset);                                                        \
        if (done > 0)                                                                                       \
            changed(fd, WRITE, offset, data, done);                                                         \
        unlock();                                                                                           \
        return done;                                                                                        \
    }
PWRITE(pwrite)
PWRITE(pwrite64)

#define TRUNCATE_BY(name)                                                                                   \
    int name(int fd, off_t size) {                                                                          \
        NEXT(name);                                                                                         \
        lock();                                                                                             \
        int failed = real(fd, size);                                                                        \
        if (!failed)                                                                                        \
            changed(fd, TRUNCATE, size, NULL, 0);                                                           \
        unlock();                                                                                           \
        return failed;                                                                                      \
    }
TRUNCATE_BY(ftruncate)
TRUNCATE_BY(ftruncate64)

#define SYNC(name)                                                                                          \
    int name(int fd) {                                                                                      \
        NEXT(name);                                                                                         \
        lock();                                                                                             \
        changed(fd, SYNC_BEGINS, 0, NULL, 0);                                                               \
        unlock();                                                                                           \
        int failed = real(fd);                                                                              \
        if (!failed)                                                                                        \
            changed(fd, SYNC_ENDS, 0, NULL, 0);                                                             \
        return failed;                                                                                      \
    }
SYNC(fsync)
SYNC(fdatasync)

static void changed_by_pieces(int fd, off_t offset, const struct iovec *pieces, ssize_t done) {
    for (; done > 0; pieces++) {
        size_t size = pieces->iov_len < (size_t)done ? pieces->iov_len : (size_t)done;
        changed(fd, WRITE, offset, pieces->iov_base, size);
        offset += size;
        done -= size;
    }
}

#define PWRITEV(name)                                                                                       \
    ssize_t name(int fd, const struct iovec *pieces, int count, off_t offset) {                             \
        NEXT(name);                                                                                         \
        lock();                                                                                             \
        ssize_t done = real(fd, pieces, count, offset);                                                     \
        changed_by_pieces(fd, offset, pieces, done);                                                        \
        unlock();                                                                                           \
        return done;                                                                                        \
    }
PWRITEV(pwritev)
PWRITEV(pwritev64)

/* With the offset -1, they write at the position of the file. */
#define PWRITEV2(name)                                                                                      \
    ssize_t name(int fd, const struct iovec *pieces, int count, off_t offset, int flags) {                  \
        NEXT(name);                                                                                         \
        lock();                                                                                             \
        ssize_t done = real(fd, pieces, count, offset, flags);                                              \
        changed_by_pieces(fd, offset < 0 ? position(fd) - done : offset, pieces, done);                     \
        unlock();                                                                                           \
        return done;                                                                                        \
    }
PWRITEV2(pwritev2)
PWRITEV2(pwritev64v2)

ssize_t writev(int fd, const struct iovec *pieces, int count) {
    NEXT(writev);
    replying(fd, pieces, count);
    if (position(fd) < 0)
        return real(fd, pieces, count);
    lock();
    ssize_t done = real(fd, pieces, count);
    changed_by_pieces(fd, position(fd) - done, pieces, done);
    unlock();
    return done;
}

static void allocated(int fd, off_t end) {
    struct stat found;
    if (mapped && !fstat(fd, &found) && found.st_size == end)
        changed(fd, TRUNCATE, end, NULL, 0); /* it has become longer, by zeros */
}

#define ALLOCATE(name)                                                                                      \
    int name(int fd, off_t offset, off_t size) {                                                            \
        NEXT(name);                                                                                         \
        lock();                                                                                             \
        int failed = real(fd, offset, size);                                                                \
        if (!failed)                                                                                        \
            allocated(fd, offset + size);                                                                   \
        unlock();                                                                                           \
        return failed;                                                                                      \
    }
ALLOCATE(posix_fallocate)
ALLOCATE(posix_fallocate64)

/* Ways to change a file that the server does not take: what is not logged must not happen. */
#define NEVER(result, name, ...)                                                                            \
    result name(int fd, __VA_ARGS__) {                                                                      \
        fprintf(stderr, #name " is not logged\n");                                                          \
        abort();                                                                                            \
    }
NEVER(int, fallocate, int mode, off_t offset, off_t size)
NEVER(int, fallocate64, int mode, off_t offset, off_t size)
NEVER(ssize_t, copy_file_range, off_t *from, int to, off_t *at, size_t size, unsigned flags)

/* --- names ------------------------------------------------------------------------------------------- */

static void named(uint32_t kind, int from_folder, const char *from, int to_folder, const char *to) {
    char one[PATH_MAX], other[PATH_MAX];
    if (below(from = path_at(from_folder, from, one)))
        note(kind, 0, 0, from, path_at(to_folder, to, other), NULL, 0);
}

int renameat(int from_folder, const char *from, int to_folder, const char *to) {
    NEXT(renameat);
    lock();
    int failed = real(from_folder, from, to_folder, to);
    if (!failed)
        named(RENAME, from_folder, from, to_folder, to);
    unlock();
    return failed;
}

/* As NFS, which has no flags. The model of the disk has no rename that is atomic for both names. */
int renameat2(int from_folder, const char *from, int to_folder, const char *to, unsigned int flags) {
    if (!flags)
        return renameat(from_folder, from, to_folder, to);
    errno = EINVAL;
    return -1;
}

int linkat(int from_folder, const char *from, int to_folder, const char *to, int flags) {
    NEXT(linkat);
    lock();
    int failed = real(from_folder, from, to_folder, to, flags);
    if (!failed)
        named(LINK, from_folder, from, to_folder, to);
    unlock();
    return failed;
}

int unlinkat(int folder, const char *name, int flags) {
    NEXT(unlinkat);
    lock();
    int failed = real(folder, name, flags);
    if (!failed)
        named(UNLINK, folder, name, AT_FDCWD, NULL);
    unlock();
    return failed;
}

int mkdirat(int folder, const char *name, mode_t mode) {
    NEXT(mkdirat);
    lock();
    int failed = real(folder, name, mode);
    char whole[PATH_MAX];
    const char *path = path_at(folder, name, whole);
    struct stat found;
    if (!failed && below(path) && !lstat(path, &found))
        note(MAKE_FOLDER, found.st_ino, 0, path, NULL, NULL, 0);
    unlock();
    return failed;
}

int rename(const char *from, const char *to) { return renameat(AT_FDCWD, from, AT_FDCWD, to); }
int link(const char *from, const char *to) { return linkat(AT_FDCWD, from, AT_FDCWD, to, 0); }
int unlink(const char *path) { return unlinkat(AT_FDCWD, path, 0); }
int rmdir(const char *path) { return unlinkat(AT_FDCWD, path, AT_REMOVEDIR); }
int mkdir(const char *path, mode_t mode) { return mkdirat(AT_FDCWD, path, mode); }

/* --- replies ----------------------------------------------------------------------------------------- */

ssize_t send(int fd, const void *data, size_t size, int flags) {
    NEXT(send);
    replying(fd, &(struct iovec){(void *)data, size}, 1);
    return real(fd, data, size, flags);
}

ssize_t sendmsg(int fd, const struct msghdr *message, int flags) {
    NEXT(sendmsg);
    replying(fd, message->msg_iov, message->msg_iovlen);
    return real(fd, message, flags);
}
