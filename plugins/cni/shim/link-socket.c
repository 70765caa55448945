/* The program of the managed plugin for Swarm (swarm-plugin.ts): creates a symbolic link, and waits for SIGTERM. */
#include "linux.h"

enum { SIG_BLOCK = 0, SIGTERM = 15 };

/* The target and the path of the link, which swarm-plugin.ts appends to the file. */
extern const char settings[];

void start(char **) {
  /* The first process of a container receives only the signals that it handles or blocks: pid_namespaces(7). */
  const long signals = 1L << (SIGTERM - 1);
  call(RT_SIGPROCMASK, SIG_BLOCK, (long)&signals, 0, sizeof signals, 0);
  /* A link that exists already is the same one. An absolute path needs no directory descriptor. */
  call(SYMLINKAT, (long)settings, 0, (long)after(settings), 0, 0);
  call(RT_SIGTIMEDWAIT, (long)&signals, 0, 0, sizeof signals, 0);
  quit(0);
}
