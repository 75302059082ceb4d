/*
 * A disk that hangs, for an unmodified process. The library is preloaded. While the file named by
 * RINGLEDGER_DISK_HANGS exists, no write at a position and no sync returns. Each call that waits
 * adds a byte to that file, so that a test knows of it. The call that has waited for
 * RINGLEDGER_DISK_HANG_MS removes the file.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/uio.h>
#include <unistd.h>

#define LOOK_MS 20

static void hang(void) {
  const char *path = getenv("RINGLEDGER_DISK_HANGS");
  int fd = path == NULL ? -1 : open(path, O_WRONLY | O_APPEND);
  if (fd < 0) return;
  if (write(fd, ".", 1) != 1) abort();
  close(fd);
  long left_ms = atol(getenv("RINGLEDGER_DISK_HANG_MS"));
  for (; access(path, F_OK) == 0; left_ms -= LOOK_MS) {
    if (left_ms > 0) usleep(LOOK_MS * 1000);
    else unlink(path);
  }
}

#define HANGING(result, name, parameters, arguments)                \
  result name parameters {                                          \
    hang();                                                         \
    return ((result(*) parameters)dlsym(RTLD_NEXT, #name))arguments; \
  }

HANGING(int, fsync, (int fd), (fd))
HANGING(int, fdatasync, (int fd), (fd))
HANGING(ssize_t, pwrite64, (int fd, const void *bytes, size_t size, off64_t at),
        (fd, bytes, size, at))
HANGING(ssize_t, pwritev64, (int fd, const struct iovec *parts, int count, off64_t at),
        (fd, parts, count, at))
