/* Makes the files below a folder fail, for as long as a test wants.
 *
 * Preloaded into a server (LD_PRELOAD). DISK_ROOT is the folder, DISK_FAULTS a file that is mapped: four
 * numbers, with which writes, the making of files and folders, all syncs, and the syncs of folders fail; zero
 * where they do not. With the number UNTIL_RELIEVED, writes find a full disk until the reserve of the database is
 * deleted. Two counters follow: the direct writes (O_DIRECT) that succeeded, and those that failed.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

enum { WRITES, MAKES, SYNCS, FOLDER_SYNCS, DIRECT_WRITES, FAILED_DIRECT_WRITES, NUMBERS };
enum { UNTIL_RELIEVED = -1 };

static volatile int32_t *faults;
static char root[PATH_MAX];
static size_t root_length;

#define NEXT(name)                                                                                          \
    static typeof(&name) real;                                                                              \
    if (!real)                                                                                              \
    real = (typeof(&name))dlsym(RTLD_NEXT, #name)

[[gnu::constructor]] static void begin(void) {
    const char *path = getenv("DISK_FAULTS"), *folder = getenv("DISK_ROOT");
    if (!path || !folder)
        return;
    int fd = open(path, O_RDWR | O_CLOEXEC);
    void *found = mmap(NULL, NUMBERS * sizeof *faults, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (fd < 0 || found == MAP_FAILED)
        abort();
    close(fd);
    root_length = strlen(folder);
    memcpy(root, folder, root_length + 1);
    faults = found;
}

static bool below(const char *path) {
    return !strncmp(path, root, root_length) && path[root_length] == '/';
}

static bool is_next_to_reserve(const char *path) {
    char reserve[PATH_MAX];
    snprintf(reserve, sizeof reserve, "%.*s/metadata.db-reserve", (int)(strrchr(path, '/') - path), path);
    return !access(reserve, F_OK);
}

static bool fails(int what, const char *path) {
    if (!faults || !faults[what] || !below(path))
        return false;
    if (faults[what] == UNTIL_RELIEVED && !is_next_to_reserve(path))
        return false;
    errno = faults[what] == UNTIL_RELIEVED ? ENOSPC : faults[what];
    return true;
}

/* For an open file, or for a name in an open folder. */
static bool fails_at(int what, int fd, const char *name) {
    char link[64], path[PATH_MAX];
    if (!faults || !faults[what])
        return false;
    if (name && (name[0] == '/' || fd == AT_FDCWD))
        return fails(what, name);
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t length = readlink(link, path, sizeof path - 1);
    if (length <= 0)
        return false;
    snprintf(path + length, sizeof path - length, "%s%s", name ? "/" : "", name ? name : "");
    return fails(what, path);
}

static bool file_fails(int what, int fd) {
    struct stat found;
    if (what == SYNCS && faults && faults[FOLDER_SYNCS] && !fstat(fd, &found) && S_ISDIR(found.st_mode))
        what = FOLDER_SYNCS;
    return fails_at(what, fd, NULL);
}

#define OPEN(name, folder, ...)                                                                             \
    int name(__VA_ARGS__, int flags, ...) {                                                                 \
        static int (*real)(int, const char *, int, ...);                                                    \
        if (!real)                                                                                          \
            real = dlsym(RTLD_NEXT, "openat64");                                                            \
        va_list rest;                                                                                       \
        va_start(rest, flags);                                                                              \
        mode_t mode = flags & (O_CREAT | O_TMPFILE) ? va_arg(rest, mode_t) : 0;                             \
        va_end(rest);                                                                                       \
        struct stat found;                                                                                  \
        if ((flags & O_CREAT) && faults && faults[MAKES] &&                                                 \
            fstatat(folder, path, &found, AT_SYMLINK_NOFOLLOW) && fails_at(MAKES, folder, path))            \
            return -1;                                                                                      \
        return real(folder, path, flags, mode);                                                             \
    }
OPEN(open, AT_FDCWD, const char *path)
OPEN(open64, AT_FDCWD, const char *path)
OPEN(openat, folder, int folder, const char *path)
OPEN(openat64, folder, int folder, const char *path)

#define FAILING(what, result, name, parameters, ...)                                                        \
    result name parameters {                                                                                \
        NEXT(name);                                                                                         \
        if (file_fails(what, fd))                                                                           \
            return -1;                                                                                      \
        return real(__VA_ARGS__);                                                                           \
    }
FAILING(WRITES, int, ftruncate, (int fd, off_t size), fd, size)
FAILING(WRITES, int, ftruncate64, (int fd, off_t size), fd, size)
FAILING(SYNCS, int, fsync, (int fd), fd)
FAILING(SYNCS, int, fdatasync, (int fd), fd)

static ssize_t counted(int fd, ssize_t written) {
    int kept = errno, flags = faults ? fcntl(fd, F_GETFL) : -1;
    if (flags >= 0 && flags & O_DIRECT)
        __atomic_fetch_add(&faults[written < 0 ? FAILED_DIRECT_WRITES : DIRECT_WRITES], 1, __ATOMIC_SEQ_CST);
    errno = kept;
    return written;
}

#define WRITING(name, parameters, ...)                                                                      \
    ssize_t name parameters {                                                                               \
        NEXT(name);                                                                                         \
        return counted(fd, file_fails(WRITES, fd) ? -1 : real(fd, __VA_ARGS__));                            \
    }
WRITING(write, (int fd, const void *data, size_t size), data, size)
WRITING(pwrite, (int fd, const void *data, size_t size, off_t at), data, size, at)
WRITING(pwrite64, (int fd, const void *data, size_t size, off_t at), data, size, at)
WRITING(writev, (int fd, const struct iovec *all, int n), all, n)
WRITING(pwritev, (int fd, const struct iovec *all, int n, off_t at), all, n, at)
WRITING(pwritev64, (int fd, const struct iovec *all, int n, off_t at), all, n, at)
WRITING(pwritev2, (int fd, const struct iovec *all, int n, off_t at, int flags), all, n, at, flags)
WRITING(pwritev64v2, (int fd, const struct iovec *all, int n, off_t at, int flags), all, n, at, flags)

int posix_fallocate64(int fd, off_t at, off_t size) {
    NEXT(posix_fallocate64);
    return file_fails(WRITES, fd) ? errno : real(fd, at, size);
}

int mkdirat(int folder, const char *name, mode_t mode) {
    NEXT(mkdirat);
    return fails_at(MAKES, folder, name) ? -1 : real(folder, name, mode);
}

int renameat(int from_folder, const char *from, int to_folder, const char *to) {
    NEXT(renameat);
    return fails_at(MAKES, to_folder, to) ? -1 : real(from_folder, from, to_folder, to);
}

int linkat(int from_folder, const char *from, int to_folder, const char *to, int flags) {
    NEXT(linkat);
    return fails_at(MAKES, to_folder, to) ? -1 : real(from_folder, from, to_folder, to, flags);
}

int mkdir(const char *path, mode_t mode) { return mkdirat(AT_FDCWD, path, mode); }
int rename(const char *from, const char *to) { return renameat(AT_FDCWD, from, AT_FDCWD, to); }
