/*
 * The entry point and the system calls of a program without a C library, for x86-64 and arm64. A system call returns the
 * negated error number. Source: syscall(2); the System V ABI, "Process Initialization".
 */
#pragma once

/* `stack` holds argc, the arguments, a null pointer, the environment and a null pointer. */
[[noreturn]] void start(char **stack);

/* Names the sources, so that a test without a compiler notices an outdated binary. */
[[gnu::used, gnu::retain]] static const char origin[] = "source " SOURCE_HASH;

#if defined(__x86_64__)
enum { READ = 0, WRITE = 1, RT_SIGPROCMASK = 14, SOCKET = 41, CONNECT = 42, SENDTO = 44, SHUTDOWN = 48 };
enum { SETSOCKOPT = 54, RT_SIGTIMEDWAIT = 128, EXIT_GROUP = 231, SYMLINKAT = 266 };

__asm__(".text; .global _start; _start: mov %rsp, %rdi; call start");

static long trap(long number, long a, long b, long c, long d, long e) {
  register long r10 __asm__("r10") = d, r8 __asm__("r8") = e, r9 __asm__("r9") = 0;
  __asm__ volatile("syscall" : "+a"(number) : "D"(a), "S"(b), "d"(c), "r"(r10), "r"(r8), "r"(r9) : "rcx", "r11", "memory");
  return number;
}
#elif defined(__aarch64__)
enum { SYMLINKAT = 36, READ = 63, WRITE = 64, EXIT_GROUP = 94, RT_SIGPROCMASK = 135, RT_SIGTIMEDWAIT = 137 };
enum { SOCKET = 198, CONNECT = 203, SENDTO = 206, SETSOCKOPT = 208, SHUTDOWN = 210 };

__asm__(".text; .global _start; _start: mov x0, sp; bl start");

static long trap(long number, long a, long b, long c, long d, long e) {
  register long x0 __asm__("x0") = a, x1 __asm__("x1") = b, x2 __asm__("x2") = c, x3 __asm__("x3") = d;
  register long x4 __asm__("x4") = e, x5 __asm__("x5") = 0, x8 __asm__("x8") = number;
  __asm__ volatile("svc 0" : "+r"(x0) : "r"(x1), "r"(x2), "r"(x3), "r"(x4), "r"(x5), "r"(x8) : "memory");
  return x0;
}
#endif

enum { EINTR = 4, EACCES = 13, ECONNRESET = 104 };

/* Makes a system call, and repeats it if a signal has interrupted it. */
static long call(long number, long a, long b, long c, long d, long e) {
  long result;
  do result = trap(number, a, b, c, d, e);
  while (result == -EINTR);
  return result;
}

[[noreturn]] static void quit(long status) {
  for (;;) trap(EXIT_GROUP, status, 0, 0, 0, 0);
}

/* Returns the string that follows this one. */
static const char *after(const char *text) {
  while (*text++) {}
  return text;
}
