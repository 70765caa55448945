/** The labs' own probes of packets and names. None of them asks Heddle about its state. */
import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import dnsPacket from "dns-packet";
import { parseIp } from "../../../base/addr/index.ts";
import { echo, tryConnect } from "../../../kernel/index.ts";
import { openSocket } from "../../../kernel/libc/libc.ts";
import { withinNetns, withNetns } from "../../../kernel/libc/netns.ts";
import { addressFamily } from "../../../kernel/packets/socket-address.ts";

const timeoutMs = 700;
const lookupTimeoutMs = 1000;
/** SOCK_DGRAM. */
const datagrams = 2;

export async function pings(netns: string, address: string, packetBytes = 64): Promise<boolean> {
  return (await echo({ netns, to: parseIp(address), timeoutMs, packetBytes })).kind === "reply";
}

export async function connects(netns: string, address: string, port: number): Promise<boolean> {
  return (await tryConnect({ netns, to: parseIp(address), port, timeoutMs })).kind === "reply";
}

/** Asks an IPv4 server once for an address of the name. A start of dig would cost 30 ms of CPU. */
export async function resolves(netns: string, server: string, port: number, name: string): Promise<boolean> {
  const open = () => openSocket(addressFamily[4], datagrams, 0);
  const fd = withNetns(netns, (handle) => withinNetns(handle, open));
  const { promise, resolve } = Promise.withResolvers<Buffer | undefined>();
  const socket = createSocket("udp4", resolve).on("error", () => resolve(undefined));
  const query = dnsPacket.encode({
    type: "query",
    id: randomInt(0x1_0000),
    flags: dnsPacket.RECURSION_DESIRED,
    questions: [{ type: "A", name }],
  });
  let timer: NodeJS.Timeout | undefined;
  socket.bind({ fd });
  // Only a connected socket learns at once that the port is closed.
  socket.connect(port, server, (error?: Error) => {
    if (error) return resolve(undefined);
    socket.send(query, (unsent) => unsent && resolve(undefined));
    // If this process was blocked, it first reads a reply that has arrived meanwhile.
    timer = setTimeout(() => setImmediate(resolve, undefined), lookupTimeoutMs);
  });
  const reply = await promise;
  clearTimeout(timer);
  socket.close();
  return reply !== undefined && (dnsPacket.decode(reply).answers ?? []).some(({ type }) => type === "A");
}

export function pairsOf<T>(all: readonly T[]): (readonly [T, T])[] {
  return all.flatMap((first, index) => all.slice(index + 1).map((second) => [first, second] as const));
}
