/* Changes single system calls, as the documentation of other file systems describes them.
 *
 * FILE_SYSTEM names the simulation, and FILE_SYSTEM_AT the folder to which it applies.
 *
 *   nfs          flock(2), "NFS details": a lock needs a descriptor that is open for its kind of access
 *   no-sockets   exFAT and Windows drives have no Unix sockets and no hard links
 *   created-lock docker/for-mac#7004: a lock on the descriptor that created the file excludes nobody
 *   no-locks     no lock excludes anybody
 *   no-mmap      mmap(2), ENODEV: mergerfs without a page cache has no shared mappings
 *   blobs-mount  rename(2), EXDEV: each folder `blobs` is a mount point
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define REAL(name) ((typeof(&name))dlsym(RTLD_NEXT, #name))
#define FAIL(number) (errno = (number), -1)
/* F_SETSIG marks an open file, and so also the duplicates of its descriptor. */
#define CREATED SIGUSR2

static bool simulates(const char *name) {
    const char *chosen = getenv("FILE_SYSTEM");
    return chosen && !strcmp(chosen, name);
}

/* Whether the folder that contains a path is part of the simulation. */
static bool inside(const char *path) {
    char folder[PATH_MAX], real[PATH_MAX];
    const char *top = getenv("FILE_SYSTEM_AT"), *last = strrchr(path, '/');
    snprintf(folder, sizeof folder, "%.*s", last ? (int)(last - path) : 1, last ? path : ".");
    return top && realpath(folder, real) && !strncmp(real, top, strlen(top));
}

static bool file_inside(int file) {
    char link[64], path[PATH_MAX] = {0};
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    return readlink(link, path, sizeof path - 1) > 0 && inside(path);
}

int flock(int file, int operation) {
    int access = fcntl(file, F_GETFL) & O_ACCMODE;
    if (simulates("nfs") && file_inside(file) &&
        ((operation & LOCK_EX && access == O_RDONLY) || (operation & LOCK_SH && access == O_WRONLY)))
        return FAIL(EBADF);
    if (simulates("no-locks") && file_inside(file)) return 0;
    if (simulates("created-lock") && fcntl(file, F_GETSIG) == CREATED) return 0;
    return REAL(flock)(file, operation);
}

int open64(const char *path, int flags, ...) {
    va_list more;
    va_start(more, flags);
    int mode = va_arg(more, int);
    va_end(more);
    bool creates = simulates("created-lock") && flags & O_CREAT && inside(path) && access(path, F_OK);
    int file = REAL(open64)(path, flags, mode);
    if (file >= 0 && creates) fcntl(file, F_SETSIG, CREATED);
    return file;
}

int bind(int socket, __CONST_SOCKADDR_ARG address, socklen_t length) {
    const struct sockaddr_un *local = address.__sockaddr_un__;
    if (simulates("no-sockets") && local->sun_family == AF_UNIX && inside(local->sun_path))
        return FAIL(EOPNOTSUPP);
    return REAL(bind)(socket, address, length);
}

int link(const char *old, const char *new) {
    return simulates("no-sockets") && inside(new) ? FAIL(EPERM) : REAL(link)(old, new);
}

int linkat(int old_folder, const char *old, int new_folder, const char *new, int flags) {
    if (simulates("no-sockets") && inside(new)) return FAIL(EPERM);
    return REAL(linkat)(old_folder, old, new_folder, new, flags);
}

void *mmap64(void *address, size_t length, int protection, int flags, int file, off64_t offset) {
    if (file >= 0 && flags & MAP_SHARED && simulates("no-mmap") && file_inside(file))
        return errno = ENODEV, MAP_FAILED;
    return REAL(mmap64)(address, length, protection, flags, file, offset);
}

void *mmap(void *address, size_t length, int protection, int flags, int file, off_t offset) {
    return mmap64(address, length, protection, flags, file, offset);
}

int rename(const char *old, const char *new) {
    if (simulates("blobs-mount") && inside(new) && !strstr(old, "/blobs/") != !strstr(new, "/blobs/"))
        return FAIL(EXDEV);
    return REAL(rename)(old, new);
}
