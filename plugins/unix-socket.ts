/** The unix sockets on which plugins listen. Only root may connect (mode 0600), because a client can attach containers. */
import { lstatSync, rmSync } from "node:fs";
import { connect, type Server } from "node:net";
import { dirname } from "node:path";
import { type ErrorCode, FabricError } from "../base/errors/index.ts";
import { keepSocket, makeDirectory, socketKeeper } from "../base/files/index.ts";

/** @throws `code` when another process listens there or the path is not a socket, FILES_DIRECTORY_FAILED */
export async function listenPrivately(
  server: Server,
  path: string,
  directoryMode: number,
  code: ErrorCode,
): Promise<void> {
  const keeper = socketKeeper();
  if (!keeper?.hasUnix(path)) await clearSocket(path, code);
  makeDirectory(dirname(path), directoryMode);
  await new Promise<void>((resolve, reject) => {
    server.once("error", (cause) =>
      reject(new FabricError(code, `listen at ${path}: ${cause.message}`, { cause })),
    );
    // libuv binds synchronously within `listen`, so no other code sees this umask.
    const mask = process.umask(0o177);
    try {
      server.listen(keeper ? { fd: keeper.unix(path) } : { path }, resolve);
    } catch (error) {
      server.emit("error", error);
    } finally {
      process.umask(mask);
    }
  });
  keepSocket(server, path, { allowHalfOpen: true });
}

/** Removes the file of a closed listener. A kept socket stays, so that calls wait for the next process. */
export function removeSocket(path: string): void {
  if (!socketKeeper()?.hasUnix(path)) rmSync(path, { force: true });
}

/** Removes an unused socket: one without a listener was left by a terminated agent. */
async function clearSocket(path: string, code: ErrorCode): Promise<void> {
  const stat = lstatSync(path, { throwIfNoEntry: false });
  if (!stat) return;
  if (!stat.isSocket()) {
    throw new FabricError(code, `listen at ${path}: the path exists and is not a socket; move the file away`);
  }
  const answered = await new Promise<boolean>((resolve) => {
    const probe = connect(path, () => {
      probe.destroy();
      resolve(true);
    });
    probe.on("error", () => resolve(false));
  });
  if (answered)
    throw new FabricError(code, `listen at ${path}: another agent uses the socket; stop it first`);
  rmSync(path, { force: true });
}
