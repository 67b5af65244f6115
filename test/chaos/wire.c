// A delay line for the packets between test nodes, where the kernel has no netem. It reads packets
// from the TUN device wire0 and writes them back when they are due. Node N has the address
// 10.77.(N+1).2. It takes one command a line on standard input, and ends with that input:
//
//   path FROM TO DELAY_MS LOSS    one direction; LOSS is a share from 0 to 1
//   uplink NODE KBIT QUEUE_MS     all that the node sends; a full queue drops; 0 kbit: no limit
#define _GNU_SOURCE
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <math.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

enum { nodesMax = 8, packetBytesMax = 2048, ipHeaderBytes = 20, readsAtOnce = 64 };

struct packet {
  struct packet *next;
  double dueMs;
  size_t length;
  unsigned char bytes[];
};

// The packets of a path keep their order.
struct path {
  double delayMs, loss;
  struct packet *first, *last;
};

struct uplink {
  double kilobits, queueMs, freeMs;
};

static struct path paths[nodesMax][nodesMax];
static struct uplink uplinks[nodesMax];

static double nowMs(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1e3 + now.tv_nsec / 1e6;
}

static int isNode(int node) { return node >= 0 && node < nodesMax; }

static void obey(const char *line) {
  int from, to;
  double first, second;
  if (sscanf(line, "path %d %d %lf %lf", &from, &to, &first, &second) == 4 && isNode(from) &&
      isNode(to)) {
    paths[from][to].delayMs = first;
    paths[from][to].loss = second;
  } else if (sscanf(line, "uplink %d %lf %lf", &from, &first, &second) == 3 && isNode(from)) {
    uplinks[from].kilobits = first;
    uplinks[from].queueMs = second;
  } else {
    fprintf(stderr, "wire: not a command: %s", line);
    exit(2);
  }
}

static void take(const unsigned char *bytes, size_t length) {
  if (length < ipHeaderBytes || bytes[0] >> 4 != 4) return;
  int from = bytes[14] - 1;
  int to = bytes[18] - 1;
  if (!isNode(from) || !isNode(to)) return;
  struct uplink *uplink = &uplinks[from];
  struct path *path = &paths[from][to];
  double leavesMs = nowMs();
  if (uplink->kilobits > 0) {
    if (uplink->freeMs - leavesMs > uplink->queueMs) return;
    if (uplink->freeMs > leavesMs) leavesMs = uplink->freeMs;
    leavesMs += length * 8 / uplink->kilobits;
    uplink->freeMs = leavesMs;
  }
  if (drand48() < path->loss) return;
  struct packet *packet = malloc(sizeof *packet + length);
  if (packet == NULL) return;
  *packet = (struct packet){.dueMs = leavesMs + path->delayMs, .length = length};
  memcpy(packet->bytes, bytes, length);
  if (path->first == NULL) path->first = packet;
  else path->last->next = packet;
  path->last = packet;
}

// Writes the packets that are due. Returns when the next one is.
static double deliver(int device) {
  double nextMs = INFINITY;
  for (int i = 0; i < nodesMax * nodesMax; i++) {
    struct path *path = &paths[i / nodesMax][i % nodesMax];
    while (path->first != NULL && path->first->dueMs <= nowMs()) {
      struct packet *packet = path->first;
      path->first = packet->next;
      if (write(device, packet->bytes, packet->length) < 0) perror("wire: write");
      free(packet);
    }
    if (path->first != NULL && path->first->dueMs < nextMs) nextMs = path->first->dueMs;
  }
  return nextMs;
}

int main(void) {
  struct ifreq request = {.ifr_name = "wire0", .ifr_flags = IFF_TUN | IFF_NO_PI};
  int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  if (device < 0 || ioctl(device, TUNSETIFF, &request) != 0) {
    perror("wire: wire0");
    return 1;
  }
  // Buffered input would hide a second line from poll.
  setvbuf(stdin, NULL, _IONBF, 0);
  struct pollfd inputs[] = {{.fd = STDIN_FILENO, .events = POLLIN}, {.fd = device, .events = POLLIN}};
  for (;;) {
    double waitMs = fmin(fmax(deliver(device) - nowMs(), 0), 999);
    struct timespec timeout = {.tv_nsec = waitMs * 1e6};
    if (ppoll(inputs, 2, &timeout, NULL) < 0) continue;
    if (inputs[0].revents != 0) {
      char line[128];
      if (fgets(line, sizeof line, stdin) == NULL) return 0;
      obey(line);
    }
    for (int i = 0; i < readsAtOnce; i++) {
      unsigned char bytes[packetBytesMax];
      ssize_t length = read(device, bytes, sizeof bytes);
      if (length <= 0) break;
      take(bytes, length);
    }
  }
}
