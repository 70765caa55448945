/**
 * Holds a socket for each published port, so that a program which starts later fails at once. It would otherwise
 * listen, and get no connection. The sockets end with the agent; the status reports a program that took a port meanwhile.
 */
import type { HeldPort } from "../../kernel/index.ts";
import type { PublishedPort } from "../../overlay/index.ts";
import type { Listener } from "./host-listeners.ts";
import { listenerAt } from "./port-conflicts.ts";

/** Sockets with which an agent keeps programs from published ports; the status reports a conflict at a further port. */
export const heldPortsMax = 4096;

type Hold = (protocol: "tcp" | "udp", ip: Listener["ip"], port: number) => HeldPort | undefined;

export class HeldPorts {
  readonly #hold: Hold;
  readonly #held = new Map<string, HeldPort>();

  constructor(hold: Hold) {
    this.#hold = hold;
  }

  /** Releases first, because a successor may want a port at another address. A port that is taken is tried again at the next call. */
  set(ports: readonly PublishedPort[]): void {
    const desired = new Map(ports.map(listenerAt).map((listener) => [keyOf(listener), listener]));
    for (const [key, held] of this.#held) if (!desired.has(key) && this.#held.delete(key)) held.release();
    for (const [key, { protocol, ip, port }] of desired) {
      if (this.#held.has(key) || protocol === "sctp" || this.#held.size >= heldPortsMax) continue;
      const held = this.#hold(protocol, ip, port);
      if (held) this.#held.set(key, held);
    }
  }

  /** Returns the inode of the socket that holds exactly this address and port. */
  inodeAt(listener: Listener): string | undefined {
    return this.#held.get(keyOf(listener))?.inode;
  }
}

function keyOf({ protocol, ip, port }: Listener): string {
  return `${protocol} ${ip} ${port}`;
}
