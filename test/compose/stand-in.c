/*
 * The program of the stand-in image. It is built twice, with glibc and with musl.
 *
 *   serve SERVICE PORT...   answers HTTP on each TCP port, and any datagram on each UDP port, with
 *                           "SERVICE at ADDRESS port PORT PATH", where the address is the one that was called.
 *                           For the path /source, and for a datagram, " from ADDRESS" follows.
 *                           With the variable ONLY_IPV4, it listens on 0.0.0.0, as most images do
 *   ask QUESTION...         prints "QUESTION<tab>ANSWER" for each, in any order. A question is name/NAME,
 *                           address/IP, record/NAME/TYPE, tcp/IP/PORT or udp/IP/PORT
 */
#include <arpa/inet.h>
#include <netdb.h>
#include <pthread.h>
#include <resolv.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

/* Docker 20.10 forwards at most 100 queries of a container at once, and a lookup makes two. */
enum { workers = 12, text_max = 2048 };

static const struct timeval timeout = {.tv_sec = 1};
static const char *service;
static char **questions;
static int next_question, question_count;

static const char *text_of(const struct sockaddr_in6 *address, char *text) {
  inet_ntop(AF_INET6, &address->sin6_addr, text, INET6_ADDRSTRLEN);
  return IN6_IS_ADDR_V4MAPPED(&address->sin6_addr) ? text + strlen("::ffff:") : text;
}

static void *serve_tcp(void *listener) {
  for (;;) {
    struct sockaddr_in6 own, peer;
    socklen_t size = sizeof own;
    int client = accept((long)listener, (struct sockaddr *)&peer, &size);
    char request[text_max] = "", path[256] = "", ip[INET6_ADDRSTRLEN];
    setsockopt(client, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    if (read(client, request, sizeof request - 1) > 0) sscanf(request, "%*s %255s", path);
    getsockname(client, (struct sockaddr *)&own, &size);
    dprintf(client, "HTTP/1.0 200 OK\r\n\r\n%s at %s port %d %s", service, text_of(&own, ip), ntohs(own.sin6_port), path);
    if (!strcmp(path, "/source")) dprintf(client, " from %s", text_of(&peer, ip));
    close(client);
  }
}

static void *serve_udp(void *socket) {
  for (;;) {
    struct sockaddr_in6 peer;
    socklen_t size = sizeof peer;
    char byte, reply[text_max], ip[INET6_ADDRSTRLEN];
    if (recvfrom((long)socket, &byte, 1, 0, (struct sockaddr *)&peer, &size) < 0) continue;
    snprintf(reply, sizeof reply, "%s from %s", service, text_of(&peer, ip));
    sendto((long)socket, reply, strlen(reply), 0, (struct sockaddr *)&peer, size);
  }
}

static void listen_on(int port, int type, void *(*serve)(void *)) {
  struct sockaddr_in6 any = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
  if (getenv("ONLY_IPV4")) inet_pton(AF_INET6, "::ffff:0.0.0.0", &any.sin6_addr);
  long fd = socket(AF_INET6, type, 0);
  pthread_t thread;
  if (bind(fd, (struct sockaddr *)&any, sizeof any) != 0) return;
  listen(fd, 128);
  pthread_create(&thread, NULL, serve, (void *)fd);
}

static struct addrinfo *address_of(const char *host, const char *port, int type) {
  struct addrinfo hints = {.ai_socktype = type}, *found;
  if (getaddrinfo(host, port, &hints, &found) != 0) exit(2);
  return found;
}

static void look_up(const char *name, char *answer) {
  struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found;
  int error = getaddrinfo(name, NULL, &hints, &found);
  if (error) strcpy(answer, error == EAI_AGAIN ? "failure" : "nothing");
  for (; !error && found && strlen(answer) < text_max - 64; found = found->ai_next) {
    char *end = answer + strlen(answer);
    getnameinfo(found->ai_addr, found->ai_addrlen, end, 63, NULL, 0, NI_NUMERICHOST);
    if (found->ai_next) strcat(end, " ");
  }
}

static void look_up_address(const char *ip, char *answer) {
  struct addrinfo *at = address_of(ip, NULL, SOCK_STREAM);
  if (getnameinfo(at->ai_addr, at->ai_addrlen, answer, text_max, NULL, 0, NI_NAMEREQD)) strcpy(answer, "nothing");
}

static void count_records(const char *name, int type, char *answer) {
  unsigned char reply[512];
  sprintf(answer, "%d records", res_query(name, C_IN, type, reply, sizeof reply) > 7 ? reply[7] : 0);
}

/* A refusal counts as no answer, because packet filters differ in whether they send one. */
static void call(const char *ip, const char *port, int type, char *answer) {
  static const char request[] = "GET /source HTTP/1.0\r\n\r\n";
  struct addrinfo *to = address_of(ip, port, type);
  char reply[text_max] = "";
  int fd = socket(to->ai_family, type, 0);
  setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
  setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
  int is_answered = connect(fd, to->ai_addr, to->ai_addrlen) == 0 && write(fd, request, strlen(request)) > 0 &&
                    recv(fd, reply, sizeof reply - 1, type == SOCK_STREAM ? MSG_WAITALL : 0) > 0;
  char *body = strstr(reply, "\r\n\r\n");
  strcpy(answer, !is_answered ? "nothing" : body ? body + 4 : reply);
  answer[strcspn(answer, "\n")] = 0;
  close(fd);
}

static void *answer_questions(void *unused) {
  for (int i; (i = __sync_fetch_and_add(&next_question, 1)) < question_count;) {
    char kind[8] = "", subject[512] = "", port[8] = "", answer[text_max] = "";
    sscanf(questions[i], "%7[^/]/%511[^/]/%7s", kind, subject, port);
    if (!strcmp(kind, "name")) look_up(subject, answer);
    else if (!strcmp(kind, "address")) look_up_address(subject, answer);
    else if (!strcmp(kind, "record")) count_records(subject, atoi(port), answer);
    else call(subject, port, strcmp(kind, "udp") ? SOCK_STREAM : SOCK_DGRAM, answer);
    printf("%s\t%s\n", questions[i], answer);
  }
  return unused;
}

int main(int count, char **arguments) {
  signal(SIGPIPE, SIG_IGN);
  if (count > 2 && !strcmp(arguments[1], "serve")) {
    service = arguments[2];
    signal(SIGTERM, _exit);
    for (int i = 3; i < count; i++) {
      listen_on(atoi(arguments[i]), SOCK_STREAM, serve_tcp);
      listen_on(atoi(arguments[i]), SOCK_DGRAM, serve_udp);
    }
    for (;;) pause();
  }
  pthread_t threads[workers];
  questions = arguments + 2;
  question_count = count - 2;
  for (int i = 0; i < workers; i++) pthread_create(&threads[i], NULL, answer_questions, NULL);
  for (int i = 0; i < workers; i++) pthread_join(threads[i], NULL);
}
