// Preloaded into monitors. A call of the kind KIND does not return while the file $HANG_DIR/KIND-PID exists.
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static void hang(const char *kind) {
    char path[4096];
    snprintf(path, sizeof path, "%s/%s-%d", getenv("HANG_DIR"), kind, getpid());
    while (access(path, F_OK) == 0) usleep(50000);
}

int fsync(int fd) { hang("sync"); return syscall(SYS_fsync, fd); }
int fdatasync(int fd) { hang("sync"); return syscall(SYS_fdatasync, fd); }
ssize_t pread(int fd, void *to, size_t size, off_t at) { hang("read"); return syscall(SYS_pread64, fd, to, size, at); }
ssize_t pread64(int fd, void *to, size_t size, off64_t at) { return pread(fd, to, size, at); }

// `mon dev` keeps the log files and stderr in log/.
ssize_t write(int fd, const void *from, size_t size) {
    char link[64], target[4096] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (readlink(link, target, sizeof target - 1) > 0 && strstr(target, "/log/")) hang("log");
    return syscall(SYS_write, fd, from, size);
}
