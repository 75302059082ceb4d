/* Preloaded into a broker, this adds RINGLEDGER_READ_DELAY_US to each positioned read of a log
 * segment. Only the calling thread waits, so concurrent reads overlap as on a network disk. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

static struct timespec added;

__attribute__((constructor)) static void configure(void) {
  const char *text = getenv("RINGLEDGER_READ_DELAY_US");
  long micros = text == NULL ? 0 : strtol(text, NULL, 10);
  added.tv_sec = micros / 1000000;
  added.tv_nsec = micros % 1000000 * 1000;
}

static int is_segment(int descriptor) {
  char name[32], target[PATH_MAX] = {0};
  snprintf(name, sizeof name, "/proc/self/fd/%d", descriptor);
  if (readlink(name, target, sizeof target - 1) < 0) return 0;
  return fnmatch("*/dledger-*/data/[0-9]*", target, 0) == 0;
}

static void wait_for_disk(int descriptor) {
  if (!is_segment(descriptor)) return;
  struct timespec left = added;
  while (nanosleep(&left, &left) != 0 && errno == EINTR) continue;
}

/* Which of these names Node.js calls depends on its version and on the C library. */
#define DELAYED(name, Target, Count, Offset)                                \
  ssize_t name(int descriptor, Target target, Count count, Offset offset) { \
    static __typeof__(name) *next;                                          \
    if (next == NULL) next = dlsym(RTLD_NEXT, #name);                       \
    wait_for_disk(descriptor);                                              \
    return next(descriptor, target, count, offset);                         \
  }

DELAYED(pread, void *, size_t, off_t)
DELAYED(pread64, void *, size_t, off64_t)
DELAYED(preadv, const struct iovec *, int, off_t)
DELAYED(preadv64, const struct iovec *, int, off64_t)
