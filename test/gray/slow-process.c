/*
 * A slow disk and a stuck thread, for an unmodified process. The library is preloaded, and each
 * variable is optional.
 *
 * The size of the file RINGLEDGER_SYNC_DELAY is the time in milliseconds that each sync waits. A
 * size changes atomically, and the change also applies to the syncs that are waiting.
 * While the file RINGLEDGER_BROKER_STUCK exists, the broker thread stays in its next Date.now().
 * A thread that is held in its doorbell's wait instead would also block those of other threads.
 * RINGLEDGER_READ_DELAY_US is added to each read of a log segment.
 * The file RINGLEDGER_DISK holds a `struct disk`, which emulates the disk of the directory
 * RINGLEDGER_STORE (bench/load/disk/emulated-disk.ts).
 *
 * Only the calling thread waits, so concurrent calls overlap as on a network disk.
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#define CHECK_US 20000
#define STALL_CHECK_US 1000
#define DESCRIPTORS (1 << 20)
/* Linux 6.5. Older headers lack the name. */
#define CACHESTAT 451

struct disk {
  _Atomic int64_t sync_us;
  /* Added to a sync for each dirty page of its file. */
  _Atomic int64_t page_us;
  /* While it is not 0, every call waits. */
  _Atomic int64_t is_stalled;
  /* Of the broker, core and network threads. */
  _Atomic int64_t serving_calls;
  _Atomic int64_t serving_ns;
};

enum { IN_STORE = 1, SEGMENT = 2, SYNCED = 4 };
enum action { OTHER, READ, WRITE, SYNC };

static const char *sync_delay_path, *stuck_path, *store;
static long read_delay_us;
static struct disk *disk;
static unsigned char descriptor_traits[DESCRIPTORS];

__attribute__((constructor)) static void configure(void) {
  const char *read_delay = getenv("RINGLEDGER_READ_DELAY_US");
  const char *disk_path = getenv("RINGLEDGER_DISK");
  sync_delay_path = getenv("RINGLEDGER_SYNC_DELAY");
  stuck_path = getenv("RINGLEDGER_BROKER_STUCK");
  read_delay_us = read_delay == NULL ? 0 : atol(read_delay);
  if (disk_path == NULL) return;
  int fd = open(disk_path, O_RDWR);
  disk = mmap(NULL, sizeof *disk, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  close(fd);
  store = getenv("RINGLEDGER_STORE");
  if (disk == MAP_FAILED || store == NULL) abort();
}

static int64_t now_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000000000LL + now.tv_nsec;
}

static void wait_us(int64_t us) {
  struct timespec left = {us / 1000000, us % 1000000 * 1000};
  while (us > 0 && nanosleep(&left, &left) != 0 && errno == EINTR) continue;
}

static int thread_is(const char *start) {
  char name[16];
  return prctl(PR_GET_NAME, name) == 0 && strncmp(name, start, strlen(start)) == 0;
}

static int of_path(const char *path) {
  size_t length = store == NULL ? 0 : strlen(store);
  int is_below = length > 0 && strncmp(path, store, length) == 0;
  int traits = is_below && (path[length] == '/' || path[length] == '\0') ? IN_STORE : 0;
  return fnmatch("*/dledger-*/data/[0-9]*", path, 0) == 0 ? traits | SEGMENT : traits;
}

static int of_descriptor(long fd) { return fd >= 0 && fd < DESCRIPTORS ? descriptor_traits[fd] : 0; }

static int set_traits(long fd, int traits) {
  int before = of_descriptor(fd);
  if (fd >= 0 && fd < DESCRIPTORS) descriptor_traits[fd] = traits;
  return before;
}

static int64_t dirty_pages(int fd) {
  struct { uint64_t offset, length; } whole_file = {0, 0};
  struct { uint64_t cached, dirty, writeback, evicted, recently_evicted; } pages;
  return syscall(CACHESTAT, fd, &whole_file, &pages, 0) == 0 ? pages.dirty : 0;
}

static void delay_sync(void) {
  int64_t start_ns = now_ns();
  struct stat file;
  while (stat(sync_delay_path, &file) == 0 && (now_ns() - start_ns) / 1000000 < file.st_size) {
    usleep(CHECK_US);
  }
}

/* Waits as the disk would. Returns when a call that is counted began, and else 0. */
static int64_t before_call(enum action action, int traits, int fd) {
  int is_sync = action == SYNC || (action == WRITE && (traits & SYNCED));
  int is_counted = (traits & IN_STORE) &&
                   (thread_is("broker") || thread_is("core") || thread_is("network"));
  int64_t start_ns = is_counted ? now_ns() : 0;
  if (is_sync && sync_delay_path != NULL) delay_sync();
  if (action == READ && (traits & SEGMENT)) wait_us(read_delay_us);
  if (!(traits & IN_STORE)) return 0;
  while (disk->is_stalled) usleep(STALL_CHECK_US);
  if (is_sync) wait_us(disk->sync_us + (disk->page_us > 0 ? disk->page_us * dirty_pages(fd) : 0));
  return start_ns;
}

static void after_call(int64_t start_ns) {
  if (start_ns == 0) return;
  disk->serving_calls++;
  disk->serving_ns += now_ns() - start_ns;
}

#define REAL(name)                \
  static __typeof__(name) *real; \
  if (real == NULL) real = dlsym(RTLD_NEXT, #name)

#define CALL(action, traits, fd, type, name, parameters, arguments) \
  type name parameters {                                            \
    REAL(name);                                                     \
    int64_t start_ns = before_call(action, traits, fd);             \
    type result = real arguments;                                   \
    after_call(start_ns);                                           \
    return result;                                                  \
  }
#define BY_PATH(...) CALL(OTHER, of_path(path), -1, int, __VA_ARGS__)
#define BY_DESCRIPTOR(action, ...) CALL(action, of_descriptor(fd), fd, __VA_ARGS__)
/* Which of these names Node.js calls depends on its version and on the C library. */
#define POSITIONED(action, name, Bytes, Count)                                                   \
  BY_DESCRIPTOR(action, ssize_t, name, (int fd, Bytes bytes, Count count, off_t at),             \
                (fd, bytes, count, at))                                                          \
  BY_DESCRIPTOR(action, ssize_t, name##64, (int fd, Bytes bytes, Count count, off64_t at),       \
                (fd, bytes, count, at))

POSITIONED(READ, pread, void *, size_t)
POSITIONED(READ, preadv, const struct iovec *, int)
POSITIONED(WRITE, pwrite, const void *, size_t)
POSITIONED(WRITE, pwritev, const struct iovec *, int)
BY_DESCRIPTOR(SYNC, int, fsync, (int fd), (fd))
BY_DESCRIPTOR(SYNC, int, fdatasync, (int fd), (fd))
BY_DESCRIPTOR(OTHER, int, ftruncate64, (int fd, off64_t size), (fd, size))
CALL(OTHER, set_traits(fd, 0), fd, int, close, (int fd), (fd))
BY_PATH(access, (const char *path, int mode), (path, mode))
BY_PATH(mkdir, (const char *path, mode_t mode), (path, mode))
BY_PATH(rename, (const char *path, const char *to), (path, to))
BY_PATH(rmdir, (const char *path), (path))
BY_PATH(unlink, (const char *path), (path))
BY_PATH(statfs64, (const char *path, struct statfs64 *usage), (path, usage))
BY_PATH(scandir64,
        (const char *path, struct dirent64 ***entries, int (*filter)(const struct dirent64 *),
         int (*order)(const struct dirent64 **, const struct dirent64 **)),
        (path, entries, filter, order))

int open64(const char *path, int flags, ...) {
  REAL(open64);
  va_list rest;
  va_start(rest, flags);
  int mode = va_arg(rest, int);
  va_end(rest);
  int traits = of_path(path) | (flags & O_DSYNC ? SYNCED : 0);
  int64_t start_ns = before_call(OTHER, traits, -1);
  int fd = real(path, flags, mode);
  set_traits(fd, traits);
  after_call(start_ns);
  return fd;
}

/* libuv closes files and reads their status without the C library's functions. */
long syscall(long number, ...) {
  REAL(syscall);
  long words[6];
  va_list rest;
  va_start(rest, number);
  for (int at = 0; at < 6; at++) words[at] = va_arg(rest, long);
  va_end(rest);
  int fd = words[0], traits = 0;
  if (number == SYS_close) traits = set_traits(fd, 0);
  if (number == SYS_statx && words[1] != 0) traits = of_descriptor(fd) | of_path((char *)words[1]);
  int64_t start_ns = before_call(OTHER, traits, fd);
  long result = real(number, words[0], words[1], words[2], words[3], words[4], words[5]);
  after_call(start_ns);
  return result;
}

int gettimeofday(struct timeval *time, void *zone) {
  REAL(gettimeofday);
  if (stuck_path != NULL && thread_is("broker")) {
    while (access(stuck_path, F_OK) == 0) usleep(CHECK_US);
  }
  return real(time, zone);
}
