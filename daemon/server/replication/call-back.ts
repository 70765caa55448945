/**
 * Tests the address of a joining or moving server before etcd depends on it. A joining server greets on the ports of its
 * future member, and the other servers must read that greeting. An open port alone proves nothing, because the address
 * may lead to another machine: behind their NAT adapters, all virtual machines of Vagrant are 10.0.2.15.
 */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { Ip } from "../../../base/addr/index.ts";
import { type Clock, waitAtMost } from "../../../base/clock/index.ts";
import { guardServer } from "../../../base/defects/index.ts";
import { rendezvousLimits } from "./limits.ts";
import { etcdPorts } from "./member/addresses.ts";
import { memberLimits } from "./member/limits.ts";
import { mayChangeRules } from "./member/port-table.ts";
import { nearbyAddress, type Whereabouts } from "./member/whereabouts.ts";

const ports: readonly number[] = Object.values(etcdPorts);
const greetingBytes = 16;

export interface Greeter {
  /** Hexadecimal. */
  readonly greeting: string;
  /** False if another program has a port, such as a member that is to be replaced. */
  readonly isListening: boolean;
  close(): void;
}

export interface Trial {
  /** The greeting, which also identifies the attempt. */
  readonly id: string;
  /** True if the guest is a member. Its etcd may answer instead of a greeter. */
  readonly isMove?: boolean;
}

export interface Visit {
  /** `private`: only the guest's private address works. `unprivileged`: the same, but the visitor may add no rule for it. */
  readonly way: "direct" | "private" | "unprivileged" | "none";
  /** The ports that do not work at the guest's own address. */
  readonly unreached: readonly number[];
}

/** Greets on the ports of etcd until `close`. */
export async function greet(addresses: readonly Ip[]): Promise<Greeter> {
  const greeting = randomBytes(greetingBytes);
  const greeter = () =>
    guardServer(
      "greet a server",
      createServer((socket) => socket.on("error", () => undefined).end(greeting)),
    );
  const servers = [...new Set(addresses)].flatMap((ip) => ports.map((port) => greeter().listen(port, ip)));
  const listening = await Promise.allSettled(servers.map((server) => once(server, "listening")));
  return {
    greeting: greeting.toString("hex"),
    isListening: listening.every(({ status }) => status === "fulfilled"),
    close() {
      for (const server of servers) server.close();
    },
  };
}

/** Returns an empty text for a port that does not greet. Never rejects. */
export function readGreetings(address: Ip): Promise<readonly string[]> {
  return Promise.all(ports.map(async (port) => (await call(address, port, true)) ?? ""));
}

/** Returns the ports whose greeting differs. */
export function portsWithout(greeting: string, read: readonly string[]): readonly number[] {
  return ports.filter((_, at) => read[at] !== greeting);
}

/** Returns the ports that accept no connection. A refusal is tried again, because etcd may be starting. Never rejects. */
export async function closedPorts(address: Ip, clock: Clock): Promise<readonly number[]> {
  const endMs = clock.monotonicMs() + memberLimits.callBackMs;
  const closed = ports.map(async (port) => {
    for (; clock.monotonicMs() < endMs; await clock.sleep(memberLimits.retryMs))
      if ((await call(address, port, false)) !== undefined) return [];
    return [port];
  });
  return (await Promise.all(closed)).flat();
}

/** @param nameAt returns the name of the member that answers at an address */
export function visit(
  guest: Whereabouts,
  { id, isMove }: Trial,
  clock: Clock,
  nameAt?: (address: Ip) => Promise<string | undefined>,
): Promise<Visit> {
  const greeted = async (address: Ip) => portsWithout(id, await readGreetings(address));
  const asMember = async (address: Ip) => {
    const named = async () => (await nameAt?.(address)) ?? nameAt?.(address);
    const [closed, name] = await Promise.all([closedPorts(address, clock), named()]);
    return name === guest.name || closed.length > 0 ? closed : [etcdPorts.peer];
  };
  const test = async (address: Ip) => {
    const unreached = await (isMove ? asMember : greeted)(address);
    // A greeter stands in on a public link on which the member's etcd does not listen yet.
    return isMove && unreached.length === 1 && (await greeted(address)).length === 0 ? [] : unreached;
  };
  return findWay(guest.publicAddress ?? guest.privateAddress, nearbyAddress(guest), test, clock);
}

/** Tests both addresses at once, and prefers the first. `test` returns the ports that do not work. */
export async function findWay(
  address: Ip,
  nearby: Ip | undefined,
  test: (address: Ip) => Promise<readonly number[]>,
  clock: Clock,
): Promise<Visit> {
  const direct = test(address);
  const isNearby =
    nearby === undefined ? Promise.resolve(false) : test(nearby).then(({ length }) => length === 0);
  const late = isNearby.then(async (works) =>
    works ? ((await waitAtMost(clock, rendezvousLimits.hairpinMs, direct)) ?? ports) : direct,
  );
  const unreached = await Promise.race([direct, late]);
  if (unreached.length === 0) return { way: "direct", unreached };
  if (!(await isNearby)) return { way: "none", unreached };
  return { way: mayChangeRules() ? "private" : "unprivileged", unreached };
}

/** Returns undefined if the connection fails, or ends without the awaited greeting. */
function call(host: Ip, port: number, awaitsGreeting: boolean): Promise<string | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, signal: AbortSignal.timeout(memberLimits.callBackMs) });
    socket.once(awaitsGreeting ? "data" : "connect", (data?: Buffer) => {
      resolve(data?.toString("hex", 0, greetingBytes) ?? "");
      socket.destroy();
    });
    socket.on("error", () => undefined).once("close", () => resolve(undefined));
  });
}
