/*
 * delay-line DEVICE DELAY_US (NAMESPACE_PATH IPV4_ADDRESS)...
 *
 * Delays IP packets between network namespaces, because not every kernel has netem. It creates a
 * TUN device in each, and prints a line. The hosts' own TCP then sees the round trip, with its
 * windows and congestion control. Packets keep their order. It exits when its input is closed.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <linux/virtio_net.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#define MAX_HOSTS 8
#define IP_AT sizeof(struct virtio_net_hdr)
#define DESTINATION_AT (IP_AT + 16)
#define MAX_PACKET_BYTES (IP_AT + 65536)
/* Far above all TCP windows together. Beyond it packets are dropped, as by a router. */
#define MAX_QUEUED_BYTES (256 << 20)

struct packet {
  struct packet *next;
  long long due_us;
  int to_fd;
  size_t size;
  unsigned char bytes[];
};

static int host_count;
static in_addr_t addresses[MAX_HOSTS];
/* The device of each host, then the standard input. */
static struct pollfd polled[MAX_HOSTS + 1];
static struct packet *first, *last;
static size_t queued_bytes;

static long long now_us(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000000LL + now.tv_nsec / 1000;
}

/* With segmentation offload, a packet has up to 64 KiB, which leaves the CPU to the brokers. */
static int create_device(const char *name, const char *namespace_path) {
  if (setns(open(namespace_path, O_RDONLY), CLONE_NEWNET) != 0) err(1, "%s", namespace_path);
  struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR};
  snprintf(request.ifr_name, IFNAMSIZ, "%s", name);
  int fd = open("/dev/net/tun", O_RDWR);
  if (fd < 0 || ioctl(fd, TUNSETIFF, &request) != 0) err(1, "/dev/net/tun");
  if (ioctl(fd, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4) != 0) err(1, "offload");
  return fd;
}

static void receive(int fd, long long delay_us) {
  static unsigned char bytes[MAX_PACKET_BYTES];
  ssize_t size = read(fd, bytes, sizeof bytes);
  if (size < 0) err(1, "read");
  if (size < DESTINATION_AT + sizeof(in_addr_t) || bytes[IP_AT] >> 4 != 4) return;
  int to = 0;
  while (to < host_count && memcmp(bytes + DESTINATION_AT, &addresses[to], sizeof(in_addr_t))) to++;
  /* Two hosts may be the routers of their sites. */
  if (host_count == 2) to = fd == polled[0].fd;
  if (to == host_count || queued_bytes + size > MAX_QUEUED_BYTES) return;
  struct packet *packet = malloc(sizeof *packet + size);
  if (packet == NULL) err(1, "malloc");
  *packet = (struct packet){.due_us = now_us() + delay_us, .to_fd = polled[to].fd, .size = size};
  memcpy(packet->bytes, bytes, size);
  if (first == NULL) first = packet;
  else last->next = packet;
  last = packet;
  queued_bytes += size;
}

/* Returns the time until the next packet is due, if there is one. */
static long long deliver_due(void) {
  while (first != NULL) {
    struct packet *packet = first;
    long long wait_us = packet->due_us - now_us();
    if (wait_us > 0) return wait_us;
    if (write(packet->to_fd, packet->bytes, packet->size) < 0) warn("packet dropped");
    first = packet->next;
    queued_bytes -= packet->size;
    free(packet);
  }
  return 0;
}

int main(int count, char **words) {
  host_count = (count - 3) / 2;
  if (host_count < 2 || host_count > MAX_HOSTS) errx(2, "needs 2 to %d hosts", MAX_HOSTS);
  long long delay_us = atoll(words[2]);
  for (int at = 0; at < host_count; at++) {
    polled[at] = (struct pollfd){create_device(words[1], words[3 + 2 * at]), POLLIN};
    addresses[at] = inet_addr(words[4 + 2 * at]);
  }
  polled[host_count] = (struct pollfd){STDIN_FILENO, POLLIN};
  puts("ready");
  fflush(stdout);
  while (polled[host_count].revents == 0) {
    long long wait_us = deliver_due();
    struct timespec wait = {wait_us / 1000000, wait_us % 1000000 * 1000};
    if (ppoll(polled, host_count + 1, first == NULL ? NULL : &wait, NULL) < 0) err(1, "ppoll");
    for (int at = 0; at < host_count; at++) {
      if (polled[at].revents & POLLIN) receive(polled[at].fd, delay_us);
    }
  }
}
