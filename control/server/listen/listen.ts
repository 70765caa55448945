/**
 * Plain-text listeners: `unix:PATH`, a socket that only its owner may use, or `HOST:PORT`. An address that other
 * machines can reach is refused unless the operator passes `insecure`. See secure-listener.ts for TLS.
 *
 * The accept queue is long, because all agents of a restarted server reconnect at once. The kernel caps it at
 * somaxconn.
 */

import { once } from "node:events";
import { chmod, lstat, rm } from "node:fs/promises";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { isIp, isLoopback, parseIp } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { guardServer } from "../../../base/defects/index.ts";
import { FabricError, messageOf } from "../../../base/errors/index.ts";
import { keepSocket } from "../../../base/files/index.ts";
import {
  isSocket,
  listenFailed,
  type SocketAddress,
  socketAddress,
  splitHostPort,
} from "../../grpc/address.ts";
import type { GrpcServer } from "../../grpc/grpc-server.ts";
import type { AdmissionControl } from "./admission-control.ts";

/** Returns true for an address that other machines can reach. */
export function isExposed(address: string): boolean {
  if (isSocket(address)) return false;
  const { host } = splitHostPort(address);
  if (host.toLowerCase() === "localhost") return false;
  return !(isIp(host) && isLoopback(parseIp(host)));
}

/** @throws CONTROL_INSECURE */
export function assertMayListen(address: string, insecure: boolean): void {
  if (insecure || !isExposed(address)) return;
  throw new FabricError(
    "CONTROL_INSECURE",
    `listen on ${address}: the address is not loopback and the connection is plain text; omit \`insecure\`, or use a trusted network`,
    { details: { address } },
  );
}

export interface Listener {
  /** Includes the bound port. */
  readonly address: string;
  /** Stops accepting, and closes the remaining connections after `graceMs`. */
  close(): Promise<void>;
}

export interface ListenOptions {
  readonly grpc: GrpcServer;
  readonly clock: Clock;
  readonly acceptQueueMax: number;
  /** For connections over TCP. */
  readonly admission: AdmissionControl;
  /** Time for connections to end by themselves when the listener closes. */
  readonly graceMs: number;
}

/** @throws CONTROL_LISTEN_FAILED */
export async function listen(address: string, options: ListenOptions): Promise<Listener> {
  const place = socketAddress(address);
  const path = "path" in place ? place.path : undefined;
  if (path !== undefined) await removeStale(path, address);
  const umask = path === undefined ? undefined : process.umask(0o177);
  try {
    const listener = await bind(options, place);
    if (path !== undefined) await chmod(path, 0o600);
    const bound =
      path === undefined ? `${address.slice(0, address.lastIndexOf(":"))}:${listener.port}` : address;
    return { address: bound, close: listener.close };
  } catch (cause) {
    throw listenFailed(address, messageOf(cause), cause);
  } finally {
    if (umask !== undefined) process.umask(umask);
  }
}

async function bind(
  { grpc, clock, acceptQueueMax, admission, graceMs }: ListenOptions,
  place: SocketAddress,
) {
  const sockets = new Set<Socket>();
  const isTcp = "port" in place;
  const server = guardServer(
    "accept a connection of an agent",
    createServer({ noDelay: true, pauseOnConnect: isTcp }, (socket) => {
      sockets.add(socket);
      socket.on("close", () => sockets.delete(socket));
      const enter = () => grpc.connect(socket);
      if (isTcp) admission.arrive(socket, enter);
      else enter();
    }),
  );
  await once(server.listen({ ...place, backlog: acceptQueueMax }), "listening");
  if (!isTcp) keepSocket(server, place.path);
  const close = async () => {
    const closed = new Promise<void>((resolve) => server.close(() => resolve()));
    const timer = clock.setTimer(graceMs, () => {
      for (const socket of sockets) socket.destroy();
    });
    await closed;
    timer.cancel();
  };
  return { port: (server.address() as AddressInfo).port, close };
}

/** Removes the socket of a killed server, but not one on which another process listens. */
async function removeStale(path: string, address: string): Promise<void> {
  const found = await lstat(path).catch(() => undefined);
  if (!found) return;
  if (!found.isSocket()) throw listenFailed(address, "the path exists and is not a socket");
  const answers = await new Promise<boolean>((resolve) => {
    const socket = connect(path);
    socket.once("connect", () => resolve(true)).once("error", () => resolve(false));
    socket.once("connect", () => socket.destroy());
  });
  if (answers) throw listenFailed(address, "another process listens on it");
  await rm(path, { force: true });
}
