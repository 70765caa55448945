/*
 * The plugin binary: passes a call to the agent and returns its reply. It sends
 *
 *     each word of the call, terminated by NUL | NUL | standard input until its end
 *
 * over the agent's unix socket, closes its sending half, and reads
 *
 *     exit status (one byte) | standard output until the end
 *
 * The words are the environment variables that begin with CNI_, or for netavark the arguments. Without an agent it prints an
 * error of its own; a request for versions works without an agent. It allocates no memory, reads no file and needs no library.
 * Every wait except that for standard input has a time limit.
 */
#include "linux.h"

enum { AF_UNIX = 1, SOCK_STREAM = 1, SOCK_CLOEXEC = 0x80000, SOL_SOCKET = 1, SO_RCVTIMEO = 20, SO_SNDTIMEO = 21 };
enum { MSG_NOSIGNAL = 0x4000, SHUT_WR = 1, STDIN = 0, STDOUT = 1 };

/* shim.ts appends these to the file. */
extern const struct {
  long timeout_seconds, status_timeout_seconds, takes_arguments;
  char texts[];
} settings;

/* The order of `texts`. The first two form a `sockaddr_un`. An answer is the digit of its exit status, and its output. */
enum text {
  FAMILY, SOCKET_PATH, PREFIX, VERSION_CALL, STATUS_CALL,
  VERSION, STATUS, NO_AGENT, NO_PERMISSION, NO_ANSWER, TOO_LARGE, BROKEN_INPUT,
};

/* Holds the request, and then the reply. Its size is `requestBytesMax`. */
static char buffer[1 << 20];
static char *const buffer_end = buffer + sizeof buffer;

static const char *text(enum text which) {
  const char *found = settings.texts;
  for (unsigned skipped = 0; skipped < which; skipped++) found = after(found);
  return found;
}

static bool begins_with(const char *word, const char *prefix) {
  while (*prefix)
    if (*word++ != *prefix++) return false;
  return true;
}

/* Writes until the end or an error. Flags select sendto(2). */
static void write_all(long file, const char *from, const char *end, long flags) {
  for (long count; from < end; from += count)
    if ((count = call(flags ? SENDTO : WRITE, file, (long)from, end - from, flags, 0)) < 0) return;
}

/* Reads until the end, and returns 0; or until the buffer is full, and returns 1; or returns an error. */
static long read_all(long file, char **end) {
  for (long count; *end < buffer_end; *end += count)
    if ((count = call(READ, file, (long)*end, buffer_end - *end, 0, 0)) <= 0) return count;
  return 1;
}

[[noreturn]] static void answer(enum text which) {
  const char *canned = text(which);
  write_all(STDOUT, canned + 1, after(canned) - 1, 0);
  quit(*canned - '0');
}

static void append(char **end, const char *word) {
  do {
    if (*end == buffer_end) answer(TOO_LARGE);
    *(*end)++ = *word;
  } while (*word++);
}

void start(char **stack) {
  char *end = buffer;
  /* VERSION and STATUS have an answer of their own for a missing agent, and must not hold up a runtime while the agent hangs. */
  enum text own = 0;
  const char *prefix = text(PREFIX);
  for (char **word = stack + 2 + (settings.takes_arguments ? 0 : (long)stack[0]); *word; word++) {
    if (!begins_with(*word, prefix)) continue;
    if (begins_with(*word, text(VERSION_CALL))) own = VERSION;
    if (begins_with(*word, text(STATUS_CALL))) own = STATUS;
    append(&end, *word);
  }
  append(&end, "");
  long result = read_all(STDIN, &end);
  if (result != 0) answer(result > 0 ? TOO_LARGE : BROKEN_INPUT);

  const long agent = call(SOCKET, AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, 0, 0);
  /* SO_SNDTIMEO limits connect and send, and SO_RCVTIMEO limits read: socket(7). */
  const long timeval[] = {own ? settings.status_timeout_seconds : settings.timeout_seconds, 0};
  call(SETSOCKOPT, agent, SOL_SOCKET, SO_RCVTIMEO, (long)timeval, sizeof timeval);
  call(SETSOCKOPT, agent, SOL_SOCKET, SO_SNDTIMEO, (long)timeval, sizeof timeval);
  result = call(CONNECT, agent, (long)text(FAMILY), prefix - text(FAMILY), 0, 0);
  if (result == -EACCES) answer(own == VERSION ? VERSION : NO_PERMISSION);
  if (result < 0) answer(own ? own : NO_AGENT);

  /* An agent that stops reading, or that resets the connection, has already replied. */
  write_all(agent, buffer, end, MSG_NOSIGNAL);
  call(SHUTDOWN, agent, SHUT_WR, 0, 0, 0);
  end = buffer;
  result = read_all(agent, &end);
  if ((result != 0 && result != -ECONNRESET) || end == buffer) answer(own ? own : NO_ANSWER);
  write_all(STDOUT, buffer + 1, end, 0);
  quit((unsigned char)buffer[0]);
}
