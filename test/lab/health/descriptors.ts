/**
 * Finds the descriptors that a process has leaked. Their number says nothing, because it rightly grows with containers, nodes
 * and clients. A descriptor counts only if it has no use: a socket or pipe whose other end is closed, or a further copy of one
 * file or namespace. A busy process closes these late, so they must also stay for some seconds.
 *
 * pidfd_getfd(2) lends each socket for one poll(2), which reads nothing. Unlike /proc/PID/net, that shows sockets of every
 * family and network namespace, and those that a reset has closed.
 */
import { closeSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { createRequire } from "node:module";
import { constants } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";

/** A few may be waiting for a timeout, but a leak repeats. */
const closedMax = 4;
const copiesMax = 16;
/** Longer than the default timeout of a health check. */
const staysMs = 12_000;
const pauseMs = 200;

/** The same on x86-64 and ARM64. */
const pidfdOpen = 434;
const pidfdGetfd = 438;
const pollHup = 0x10;
const pollRdHup = 0x2000;
const internetFamilies = [2, 10];

/** A descriptor with the target of its link in /proc, such as `23 socket:[4711]`. */
type Descriptor = `${string} ${string}`;

/** Returns undefined at once if nothing looks leaked, so that the caller's next signal is not delayed. */
export function findLeak(pid: number): Promise<string | undefined> | undefined {
  const suspects = uselessDescriptors(pid);
  return suspects.length > closedMax ? thoseThatStay(pid, suspects) : undefined;
}

async function thoseThatStay(pid: number, suspects: readonly Descriptor[]): Promise<string | undefined> {
  let left = suspects;
  for (const endMs = performance.now() + staysMs; performance.now() < endMs;) {
    await sleep(pauseMs);
    const now = new Set(uselessDescriptors(pid));
    left = left.filter((each) => now.has(each));
    if (left.length <= closedMax) return undefined;
  }
  return `leaked ${left.length} descriptors, which are closed at the other end or copies of one file: ${left.slice(0, 8).join(", ")}`;
}

/** Returns none for a process that has ended, or that is suspended and so cannot close any. */
function uselessDescriptors(pid: number): Descriptor[] {
  if (!/^State:\s+[RSD]/m.test(unlessGone(() => readFileSync(`/proc/${pid}/status`, "utf8")) ?? ""))
    return [];
  // The journal never writes to a standard stream, and closes that direction.
  const open = (unlessGone(() => readdirSync(`/proc/${pid}/fd`)) ?? [])
    .filter((fd) => Number(fd) > 2)
    .map((fd) => ({
      fd,
      target: unlessGone(() => readlinkSync(`/proc/${pid}/fd/${fd}`)) ?? "",
    }));
  const files = open.filter(({ target }) => /^(?:\/|net:)/.test(target));
  const copies = [...Map.groupBy(files, ({ target }) => target).values()].flatMap((same) =>
    same.slice(copiesMax),
  );
  const closed = closedAmong(
    pid,
    open.filter(({ target }) => /^(?:socket|pipe):/.test(target)),
  );
  return [...closed, ...copies].map(({ fd, target }): Descriptor => `${fd} ${target}`);
}

function closedAmong<Open extends { readonly fd: string }>(pid: number, open: readonly Open[]): Open[] {
  libc ??= loadLibc();
  const { syscall, poll, getsockname, errno } = libc;
  const pidfd = syscall(pidfdOpen, pid, 0, 0);
  if (pidfd < 0) return [];
  try {
    return open.filter(({ fd }) => {
      const copy = syscall(pidfdGetfd, pidfd, Number(fd), 0);
      if (copy < 0 && errno() === constants.errno.EPERM)
        throw new Error(
          `inspect the descriptors of process ${pid}: not permitted; run the tests with CAP_SYS_PTRACE`,
        );
      if (copy < 0) return false;
      // struct pollfd
      const request = Buffer.alloc(8);
      request.writeInt32LE(copy, 0);
      request.writeUInt16LE(pollRdHup, 4);
      poll(request, 1, 0);
      // struct sockaddr_in6
      const address = Buffer.alloc(28);
      const isNamed = getsockname(copy, address, Uint32Array.of(address.length)) === 0;
      closeSync(copy);
      const events = request.readUInt16LE(6);
      // A socket that holds a port, and never had a connection, has no other end.
      const holdsPort =
        isNamed && internetFamilies.includes(address.readUInt16LE(0)) && address.readUInt16BE(2) !== 0;
      if (holdsPort && (events & pollRdHup) === 0) return false;
      return (events & (pollHup | pollRdHup)) !== 0;
    });
  } finally {
    closeSync(pidfd);
  }
}

let libc: ReturnType<typeof loadLibc> | undefined;

/** Most users of `Background` start no Heddle, and need not load koffi. */
function loadLibc() {
  const koffi = createRequire(import.meta.url)("koffi") as typeof import("koffi");
  const library = koffi.load("libc.so.6");
  return {
    syscall: library.func("int syscall(long, long, long, long)") as (...args: readonly number[]) => number,
    poll: library.func("int poll(void *, unsigned long, int)") as (
      fds: Buffer,
      count: number,
      timeoutMs: number,
    ) => number,
    getsockname: library.func("int getsockname(int, void *, void *)") as (
      fd: number,
      address: Buffer,
      length: Uint32Array,
    ) => number,
    errno: () => koffi.errno(),
  };
}

/** Returns undefined if the file has gone with its process. */
export function unlessGone<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
