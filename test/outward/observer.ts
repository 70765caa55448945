/**
 * A program that looks outwards from where it runs: on a host, or as the process of a container. It serves HTTP on the Unix
 * socket of its argument, and answers each `Survey` with a `View`. Names go through the C library and its resolv.conf.
 */
import { createSocket } from "node:dgram";
import { ADDRCONFIG } from "node:dns";
import { lookup, Resolver } from "node:dns/promises";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { createServer } from "node:http";
import { connect, isIPv6 } from "node:net";
import { json, text } from "node:stream/consumers";

export interface Survey {
  /** Addresses of mirror.ts. */
  readonly servers: readonly string[];
  /** All datagrams leave from this port. */
  readonly port: number;
  readonly names: readonly string[];
  readonly records: readonly (readonly [type: string, name: string])[];
}

/** The result of each attempt, such as `tcp 198.51.100.1`. It is `none` if the attempt has failed. */
export type View = Record<string, string>;

const answerMs = 1000;
/** Needs fragments on every link. */
const largeBytes = 3000;

function overTcp(host: string): Promise<string> {
  const socket = connect({ host, port: 80, signal: AbortSignal.timeout(answerMs) });
  return text(socket).then((seen) => seen.split(" ")[0] ?? "");
}

async function overUdp(host: string, port: number, bytes: number): Promise<string> {
  const socket = createSocket({
    type: isIPv6(host) ? "udp6" : "udp4",
    reuseAddr: true,
    ipv6Only: isIPv6(host),
  });
  let repeating: NodeJS.Timeout | undefined;
  try {
    await once(socket.bind(port), "listening");
    socket.connect(123, host);
    await once(socket, "connect");
    // The first large reply teaches the server the MTU of the path.
    const send = () => socket.send(Buffer.alloc(bytes));
    repeating = setInterval(send, answerMs / 5);
    send();
    const [reply] = await once(socket, "message", { signal: AbortSignal.timeout(answerMs) });
    const [address, seenPort] = `${reply}`.split(" ");
    return `${address}, ${Number(seenPort) === socket.address().port ? "own" : "another"} port`;
  } finally {
    clearInterval(repeating);
    socket.close();
  }
}

async function addressesOf(name: string, hints: number): Promise<string> {
  const found = await lookup(name, { all: true, order: "verbatim", hints });
  return found.map(({ address }) => address).join(" ");
}

async function recordsOf(type: string, name: string): Promise<string> {
  const found = await new Resolver({ timeout: answerMs, tries: 1 }).resolve(name, type);
  return JSON.stringify(found).replace(/x{10,}/g, ({ length }) => `${length} x`);
}

async function look({ servers, port, names, records }: Survey): Promise<View> {
  const attempts = [
    ...servers.flatMap((ip) => [
      [`tcp ${ip}`, overTcp(ip)] as const,
      [`udp ${ip}`, overUdp(ip, port, 1)] as const,
      [`large udp ${ip}`, overUdp(ip, 0, largeBytes)] as const,
    ]),
    ...names.flatMap((name) => [
      [`name ${name}`, addressesOf(name, 0)] as const,
      [`name ${name} with AI_ADDRCONFIG`, addressesOf(name, ADDRCONFIG)] as const,
    ]),
    ...records.map(([type, name]) => [`${type} ${name}`, recordsOf(type, name)] as const),
  ];
  return Object.fromEntries(
    await Promise.all(attempts.map(async ([key, result]) => [key, await result.catch(() => "none")])),
  );
}

const [, , path = ""] = process.argv;
rmSync(path, { force: true });
createServer((request, response) => {
  void json(request).then(async (survey) => response.end(JSON.stringify(await look(survey as Survey))));
}).listen(path);
