// Preloaded into an agent, it counts syncs and the bytes written to files, also those of SQLite.
// The two counts are 64-bit integers in the file $COST_COUNTERS/disk, which all agents share.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

static struct {
  _Atomic uint64_t syncs;
  _Atomic uint64_t bytes;
} *counts;

__attribute__((constructor)) static void open_counts(void) {
  char path[4096];
  snprintf(path, sizeof path, "%s/disk", getenv("COST_COUNTERS"));
  int fd = open(path, O_RDWR);
  counts = mmap(NULL, sizeof *counts, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (counts == MAP_FAILED) abort();
  close(fd);
}

static ssize_t counted(int fd, ssize_t bytes) {
  struct stat file;
  if (bytes <= 0 || fd <= STDERR_FILENO || fstat(fd, &file) || !S_ISREG(file.st_mode)) return bytes;
  counts->bytes += bytes;
  if (fcntl(fd, F_GETFL) & O_DSYNC) counts->syncs++;
  return bytes;
}

ssize_t write(int fd, const void *data, size_t size) {
  return counted(fd, syscall(SYS_write, fd, data, size));
}

ssize_t writev(int fd, const struct iovec *pieces, int count) {
  return counted(fd, syscall(SYS_writev, fd, pieces, count));
}

ssize_t pwrite64(int fd, const void *data, size_t size, off64_t at) {
  return counted(fd, syscall(SYS_pwrite64, fd, data, size, at));
}

int fsync(int fd) {
  counts->syncs++;
  return syscall(SYS_fsync, fd);
}

int fdatasync(int fd) {
  counts->syncs++;
  return syscall(SYS_fdatasync, fd);
}
