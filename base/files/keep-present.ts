/**
 * Makes files of a running process again when another program has removed them, such as a cleaner of /run or a careless
 * `rm`. Without its socket, a process runs on and nobody can reach it.
 *
 * Always holds: a file that exists is never replaced. Cost: one timer per process, and one lstat(2) per file and second.
 */
import { existsSync, lstatSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { dirname } from "node:path";
import { every, systemClock, type Timer } from "../clock/index.ts";
import { guardServer } from "../defects/index.ts";
import { messageOf } from "../errors/index.ts";

/** Interval at which a process checks that its sockets and files still exist. */
export const presenceCheckMs = 1000;

/** Returns false if the file cannot be made yet, for a reason that is no fault. */
type Restore = () => boolean;

export interface Restoration {
  readonly path: string;
  /** Why it failed. The attempt is repeated. */
  readonly error?: string;
}

const kept = new Set<{ readonly path: string; readonly restore: Restore }>();
const listeners = new Set<(restoration: Restoration) => void>();
let timer: Timer | undefined;

/** Calls `restore` while the path is missing, in the order of the calls of this function. Returns a function that ends this. */
export function keepPresent(path: string, restore: Restore): () => void {
  const file = { path, restore };
  kept.add(file);
  timer ??= every(presenceCheckMs, systemClock, restoreMissing);
  return () => {
    kept.delete(file);
    if (kept.size > 0) return;
    timer?.cancel();
    timer = undefined;
  };
}

/** Returns a function that unsubscribes. */
export function onRestoration(listener: (restoration: Restoration) => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

/** Notifies the listeners, also of a file that its owner restores in its own way. */
export function announceRestoration(restoration: Restoration): void {
  for (const listener of listeners) listener(restoration);
}

/**
 * Keeps the unix socket of a listening server, with mode 0600, until the server closes. A second listener takes the path and
 * passes its connections on, so open connections stay. The directory belongs to its owner, who must make it again.
 */
export function keepSocket(server: Server, path: string, options: { allowHalfOpen?: boolean } = {}): void {
  let spare: Server | undefined;
  const stop = keepPresent(path, () => {
    if (!server.listening || !existsSync(dirname(path))) return false;
    // This unlinks the path, so it must precede the next listener.
    spare?.close();
    spare = guardServer(
      "accept a connection",
      createServer(options, (socket) => server.emit("connection", socket)),
    ).unref();
    spare.on("error", (error) => announceRestoration({ path, error: error.message }));
    // libuv binds synchronously within `listen`, so no other code sees this umask.
    const mask = process.umask(0o177);
    try {
      return spare.listen(path).listening;
    } finally {
      process.umask(mask);
    }
  });
  server.once("close", () => {
    stop();
    spare?.close();
  });
}

function restoreMissing(): void {
  for (const { path, restore } of kept) {
    try {
      if (!lstatSync(path, { throwIfNoEntry: false }) && restore()) announceRestoration({ path });
    } catch (error) {
      announceRestoration({ path, error: messageOf(error) });
    }
  }
}
