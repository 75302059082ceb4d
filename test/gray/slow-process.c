/*
 * A slow disk and a stuck thread, for an unmodified process. The library is preloaded.
 *
 * The size of the file RINGLEDGER_SYNC_DELAY is the time in milliseconds that each sync waits. A
 * size changes atomically, and the change also applies to the syncs that are waiting.
 * While the file RINGLEDGER_BROKER_STUCK exists, the broker thread stays in its next Date.now().
 * A thread that is held in its doorbell's wait instead would also block those of other threads.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define CHECK_US 20000

static long long now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000LL + now.tv_nsec / 1000000;
}

static void delay_sync(void) {
  const char *path = getenv("RINGLEDGER_SYNC_DELAY");
  long long start_ms = now_ms();
  struct stat file;
  while (stat(path, &file) == 0 && now_ms() - start_ms < file.st_size) usleep(CHECK_US);
}

static void delay_synced_write(int fd) {
  if (fcntl(fd, F_GETFL) & O_DSYNC) delay_sync();
}

static void hold_broker_thread(void) {
  char name[16];
  if (prctl(PR_GET_NAME, name) != 0 || strncmp(name, "broker", strlen("broker")) != 0) return;
  while (access(getenv("RINGLEDGER_BROKER_STUCK"), F_OK) == 0) usleep(CHECK_US);
}

#define AFTER(fault, result, name, parameters, arguments) \
  result name parameters {                                \
    static result(*real) parameters;                      \
    if (real == NULL) real = dlsym(RTLD_NEXT, #name);     \
    fault;                                                \
    return real arguments;                                \
  }

AFTER(delay_sync(), int, fsync, (int fd), (fd))
AFTER(delay_sync(), int, fdatasync, (int fd), (fd))
AFTER(delay_synced_write(fd), ssize_t, pwrite64,
      (int fd, const void *bytes, size_t size, off64_t at), (fd, bytes, size, at))
AFTER(delay_synced_write(fd), ssize_t, pwritev64,
      (int fd, const struct iovec *parts, int count, off64_t at), (fd, parts, count, at))
AFTER(hold_broker_thread(), int, gettimeofday, (struct timeval *time, void *zone), (time, zone))
