/**
 * The keeper of this process's listening sockets, if it has one. A kept socket outlives the process, so clients wait in its
 * queue during a restart (docs/internals/invariants.md#start-and-memory). Each function returns a descriptor of its own,
 * which the caller closes as usual.
 */

export interface SocketAddress {
  readonly address: string;
  /** Never 0. */
  readonly port: number;
}

/** All functions throw an Error with `code`, like Node's sockets. */
export interface SocketKeeper {
  /** True after a restart, when clients may be waiting. */
  readonly hasInherited: boolean;
  /** `open` binds a new socket, if none was kept for this address. */
  udp(address: SocketAddress, open: () => number): number;
  tcp(address: SocketAddress): number;
  /** Returns true if the file at this path is a kept socket. */
  hasUnix(path: string): boolean;
  /** A new socket needs a free path, and gets the mode 0600. Closing the descriptor does not remove the file. */
  unix(path: string): number;
}

/** Maximum time that a stopping DNS listener spends on the queries that it has already read from a kept socket. */
export const drainMs = 400;

let keeper: SocketKeeper | undefined;

/** Inherited descriptors belong to the whole process, so the keeper does too. */
export function setSocketKeeper(next: SocketKeeper | undefined): void {
  keeper = next;
}

/** Returns no keeper for port 0, because the next process would ask for another port. */
export function socketKeeper(port?: number): SocketKeeper | undefined {
  return port === 0 ? undefined : keeper;
}
