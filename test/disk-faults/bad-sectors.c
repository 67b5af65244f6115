// Preloaded into a process, this makes reads of one part of one file fail with EIO. The file that
// BAD_SECTORS names holds a device, an inode, and the first and last offset of that part. While
// the file that SLOW_READS names exists, every read of a large block takes a second longer.
#define _GNU_SOURCE
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static unsigned long long device, inode, start, end;

__attribute__((constructor)) static void load(void) {
  FILE *file = fopen(getenv("BAD_SECTORS"), "r");
  if (file == NULL) return;
  if (fscanf(file, "%llu %llu %llu %llu", &device, &inode, &start, &end) != 4) inode = 0;
  fclose(file);
}

static int fails(int fd, size_t count, off64_t offset) {
  struct stat found;
  if (count > 1000000 && offset >= 0 && access(getenv("SLOW_READS"), F_OK) == 0) sleep(1);
  if (inode == 0 || fstat(fd, &found) != 0) return 0;
  if (found.st_ino != inode || found.st_dev != device) return 0;
  if (offset < 0) offset = lseek64(fd, 0, SEEK_CUR);
  if (offset >= end || offset + count <= start) return 0;
  errno = EIO;
  return 1;
}

ssize_t read(int fd, void *bytes, size_t count) {
  return fails(fd, count, -1) ? -1 : syscall(SYS_read, fd, bytes, count);
}

ssize_t pread64(int fd, void *bytes, size_t count, off64_t offset) {
  return fails(fd, count, offset) ? -1 : syscall(SYS_pread64, fd, bytes, count, offset);
}

ssize_t pread(int fd, void *bytes, size_t count, off_t offset) {
  return pread64(fd, bytes, count, offset);
}
