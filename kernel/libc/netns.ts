/**
 * Runs code inside another network namespace, in one synchronous sequence: enter, act, return. A socket, an
 * open /proc/sys file and a child process keep the namespace in which they were created, so no thread has to
 * stay there. Entering and returning costs about 4 µs (setns(2)); nothing in between may await or start a
 * thread.
 *
 * If the return fails, the process exits at once; otherwise every later socket would silently belong to a
 * container.
 */
import { closeSync, constants, fstatSync, openSync, writeSync } from "node:fs";
import { FabricError } from "../../base/errors/index.ts";
import { refusal } from "../refusal.ts";
import { enterNetworkNamespace } from "./libc.ts";

/** An open namespace; it exists as long as the descriptor. */
export interface NetnsHandle {
  readonly fd: number;
  /** `dev:inode` */
  readonly id: string;
}

const ownPath = "/proc/thread-self/ns/net";
let home: number | undefined;

/** The namespace in which this thread started. */
function homeNamespace(): number {
  home ??= openSync(ownPath, constants.O_RDONLY);
  return home;
}

/** The own namespace needs no privilege. @throws KERNEL_NO_NETNS */
export function openNetns(path = ownPath): NetnsHandle {
  const fd = openPath(path);
  try {
    if (path !== ownPath) withinNetns(fd, () => undefined);
    const { dev, ino } = fstatSync(fd);
    return { fd, id: `${dev}:${ino}` };
  } catch (cause) {
    closeSync(fd);
    const errno = cause instanceof FabricError ? cause.details["errnoName"] : undefined;
    if (errno !== "EINVAL") throw cause;
    throw noNetns(
      path,
      "it is not a network namespace; name a file such as /run/netns/NAME or /proc/PID/ns/net",
      cause,
    );
  }
}

/** Opens the namespace for the duration of the action. @throws KERNEL_NO_NETNS */
export function withNetns<T>(path: string, action: (fd: number) => T): T {
  const { fd } = openNetns(path);
  try {
    return action(fd);
  } finally {
    closeSync(fd);
  }
}

function openPath(path: string): number {
  try {
    return openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  } catch (cause) {
    const code = (cause as NodeJS.ErrnoException).code ?? "";
    throw noNetns(path, `${code}; the container may be gone`, cause);
  }
}

function noNetns(path: string, why: string, cause: unknown): FabricError {
  return new FabricError("KERNEL_NO_NETNS", `open network namespace ${path}: ${why}`, {
    cause,
    details: { netns: path },
  });
}

/** Runs the action in the namespace. The action must be synchronous. @throws KERNEL_REFUSED */
export function withinNetns<T>(fd: number, action: () => T): T {
  const back = homeNamespace();
  const errno = enterNetworkNamespace(fd);
  if (errno !== 0) throw refusal("enter a network namespace", errno);
  try {
    return action();
  } finally {
    const failed = enterNetworkNamespace(back);
    if (failed !== 0) abort(failed);
  }
}

function abort(errno: number): never {
  writeSync(
    2,
    `heddle: cannot leave a network namespace (errno ${errno}); exiting to protect the containers\n`,
  );
  process.abort();
}
