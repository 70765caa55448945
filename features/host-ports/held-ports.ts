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
    const desired = new Map<string, PublishedPort>();
    for (const port of ports) desired.set(keys.getOrInsertComputed(port, keyOfPort), port);
    this.#held.forEach((held, key) => {
      if (!desired.delete(key) && this.#held.delete(key)) held.release();
    });
    for (const [key, port] of desired) {
      const held = this.#held.size < heldPortsMax ? this.#tryHold(port) : undefined;
      if (held) this.#held.set(key, held);
    }
  }

  /** True if no socket is in the way of the port. Takes a few system calls, however many sockets the host has. */
  isFree(port: PublishedPort): boolean {
    const trial = this.#tryHold(port);
    trial?.release();
    return trial !== undefined;
  }

  /** Returns the inode of the socket that holds exactly this address and port. */
  inodeAt(listener: Listener): string | undefined {
    return this.#held.get(keyOf(listener))?.inode;
  }

  #tryHold(published: PublishedPort): HeldPort | undefined {
    const { protocol, ip, port } = listenerAt(published);
    return protocol === "sctp" ? undefined : this.#hold(protocol, ip, port);
  }
}

/** Each pass asks for the keys of all ports. */
const keys = new WeakMap<PublishedPort, string>();

function keyOfPort(port: PublishedPort): string {
  return keyOf(listenerAt(port));
}

function keyOf({ protocol, ip, port }: Listener): string {
  return `${protocol} ${ip} ${port}`;
}
