/*
 * A Node.js addon. Each load moves the calling thread, and so its later sockets and child
 * processes, into the network namespace at the path RINGLEDGER_NAMESPACE.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Declared here, because not every installation of Node.js has its headers. */
int napi_throw_error(void *env, const char *code, const char *message);

void *napi_register_module_v1(void *env, void *exports) {
  int fd = open(getenv("RINGLEDGER_NAMESPACE"), O_RDONLY);
  if (fd < 0 || setns(fd, CLONE_NEWNET) != 0) napi_throw_error(env, NULL, strerror(errno));
  if (fd >= 0) close(fd);
  return exports;
}
