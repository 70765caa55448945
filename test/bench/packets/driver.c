/*
 * driver WORK ROUNDS CLIENT-NETNS,SERVER-NETNS,ADDRESS,PORT…
 *
 * Prints one line per round, with the work per CPU second of each path. One thread on one core holds both ends of every
 * connection. Linux forwards a packet within the sender's system call, so the CPU time of that thread is the cost of the
 * whole path, without wake-ups. A kernel with CONFIG_IRQ_TIME_ACCOUNTING leaves the forwarding out of that time.
 *
 * The server listens on all its addresses, so ADDRESS may be one that is translated on the way.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

enum { PATHS_MAX = 16, FLOWS_MAX = 1000, REQUEST_BYTES = 64, WRITE_BYTES = 128 << 10, WAIT_SECONDS = 10 };

struct flow {
  int client, server;
};

struct path {
  const char *address;
  struct addrinfo *to;
  int client_netns, listener;
  struct flow flows[FLOWS_MAX];
};

struct work {
  const char *name;
  /* Does `steps` steps, and returns the amount of work. */
  double (*run)(int steps);
  int steps_per_turn;
  /* Steps before the clock starts; they fill the processor's caches. */
  int warm_up_steps;
  int flows;
  /* Rounds until the flows are replaced; 0 keeps them. */
  int flow_rounds;
};

static struct path paths[PATHS_MAX];
/* The path whose turn it is. */
static struct path *path;
static char bytes[WRITE_BYTES];

static void fail(const char *operation, const char *cause) {
  fprintf(stderr, "%s (path to %s): %s\n", operation, path ? path->address : "nowhere", cause);
  exit(1);
}

static long must(long result, const char *operation) {
  if (result < 0) fail(operation, strerror(errno));
  return result;
}

static double cpu_seconds(void) {
  struct timespec now;
  clock_gettime(CLOCK, &now);
  return now.tv_sec + now.tv_nsec / 1e9;
}

static int open_socket(void) {
  int fd = must(socket(path->to->ai_family, SOCK_STREAM, 0), "socket"), on = 1;
  struct timeval wait = {WAIT_SECONDS, 0};
  setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait);
  setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof wait);
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  /* An algorithm with pacing would send from timers, outside of this thread. */
  setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, "cubic", strlen("cubic"));
  return fd;
}

static struct flow open_flow(void) {
  int client = open_socket();
  must(connect(client, path->to->ai_addr, path->to->ai_addrlen), "connect");
  return (struct flow){client, must(accept(path->listener, NULL, NULL), "accept")};
}

static void close_flow(struct flow flow) {
  close(flow.server);
  close(flow.client);
}

static void receive(int fd, long count) {
  while (count > 0) {
    long received = must(recv(fd, bytes, count, 0), "receive");
    if (received == 0) fail("receive", "the connection was closed");
    count -= received;
  }
}

static void exchange(struct flow flow) {
  receive(flow.server, must(send(flow.client, bytes, REQUEST_BYTES, 0), "send"));
  receive(flow.client, must(send(flow.server, bytes, REQUEST_BYTES, 0), "send"));
}

/* Returns Gbit. */
static double stream(int writes) {
  struct flow flow = path->flows[0];
  long total = 0;
  while (total < (long)writes * WRITE_BYTES) {
    long sent = send(flow.client, bytes, WRITE_BYTES, MSG_DONTWAIT);
    if (sent < 0 && errno == EAGAIN) sent = send(flow.client, bytes, 1, 0);
    receive(flow.server, must(sent, "send"));
    total += sent;
  }
  return total * 8 / 1e9;
}

static double requests(int count) {
  for (int i = 0; i < count; i++) exchange(path->flows[0]);
  return count;
}

static double requests_of_all_flows(int count) {
  for (int i = 0; i < count; i++) exchange(path->flows[i % FLOWS_MAX]);
  return count;
}

static double connections(int count) {
  for (int i = 0; i < count; i++) {
    struct flow flow = open_flow();
    exchange(flow);
    close_flow(flow);
  }
  return count;
}

static const struct work works[] = {
    /* Two streams on one path differ by 10 %, so several take part. */
    {"stream", stream, 80, 16, 1, 8},
    {"requests", requests, 250, 50, 1, 0},
    {"connections", connections, 25, 5, 0, 0},
    /* A turn lasts a second or more, like an entry of the fast path, so it includes the cost of learning each flow. */
    {"flows", requests_of_all_flows, 100 * FLOWS_MAX, FLOWS_MAX, FLOWS_MAX, 0},
};

static void enter(int netns) { must(setns(netns, CLONE_NEWNET), "enter a namespace"); }

static void open_path(char *text) {
  const char *client = strsep(&text, ","), *server = strsep(&text, ",");
  path->address = strsep(&text, ",");
  struct addrinfo *any, hints = {.ai_flags = AI_NUMERICHOST | AI_PASSIVE, .ai_socktype = SOCK_STREAM};
  if (!text || getaddrinfo(path->address, text, &hints, &path->to)) fail("read a path", "bad address or port");
  hints.ai_family = path->to->ai_family;
  if (getaddrinfo(NULL, text, &hints, &any)) fail("read a path", "bad port");
  path->client_netns = must(open(client, O_RDONLY), client);
  enter(must(open(server, O_RDONLY), server));
  path->listener = open_socket();
  must(bind(path->listener, any->ai_addr, any->ai_addrlen), "bind");
  must(listen(path->listener, 16), "listen");
}

static double take_turn(const struct work *work, int round) {
  enter(path->client_netns);
  if (round == 0 || (work->flow_rounds && round % work->flow_rounds == 0)) {
    for (int i = 0; i < work->flows; i++) {
      if (round > 0) close_flow(path->flows[i]);
      path->flows[i] = open_flow();
    }
    /* A new stream must open its window first. */
    if (work->flow_rounds) work->run(work->steps_per_turn);
  }
  work->run(work->warm_up_steps);
  double start = cpu_seconds();
  double amount = work->run(work->steps_per_turn);
  return amount / (cpu_seconds() - start);
}

static void prepare_process(void) {
  cpu_set_t core;
  CPU_ZERO(&core);
  CPU_SET(sched_getcpu(), &core);
  must(sched_setaffinity(0, sizeof core, &core), "keep to one core");
  struct rlimit files;
  getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  setrlimit(RLIMIT_NOFILE, &files);
}

int main(int argc, char **argv) {
  const struct work *work = NULL;
  int count = argc - 3;
  if (count < 1 || count > PATHS_MAX) fail("start", "expected WORK, ROUNDS and 1 to 16 paths");
  for (size_t i = 0; i < sizeof works / sizeof *works; i++)
    if (strcmp(works[i].name, argv[1]) == 0) work = &works[i];
  if (!work) fail("start", "no such work");
  prepare_process();
  for (path = paths; path < paths + count; path++) open_path(argv[3 + (path - paths)]);
  for (int round = 0; round < atoi(argv[2]); round++) {
    double rates[PATHS_MAX];
    for (int turn = 0; turn < count; turn++) {
      path = &paths[(round + turn) % count];
      rates[path - paths] = take_turn(work, round);
    }
    for (int i = 0; i < count; i++) printf("%f%c", rates[i], i + 1 < count ? ' ' : '\n');
  }
}
