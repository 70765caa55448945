/**
 * A worker thread that repeatedly queries an agent's DNS for one name, with EDNS, and posts each answer. The
 * main thread blocks on `nft` and `ip` while it injects faults, which would distort the timings. The worker
 * can enter the host's namespace alone because setns(2) affects only the calling thread.
 */
import { createSocket } from "node:dgram";
import { openSync } from "node:fs";
import { parentPort, workerData } from "node:worker_threads";
import packet from "dns-packet";
import { enterNetworkNamespace } from "../../../../kernel/libc/libc.ts";
import { nowMs, wait } from "../wait.ts";

export interface AskNames {
  readonly netns: string;
  readonly name: string;
  readonly everyMs: number;
  readonly timeoutMs: number;
}

export interface NameAnswer {
  /** Wall time. */
  readonly askedMs: number;
  readonly rcode: string;
  readonly addresses: readonly string[];
  /** Extended DNS Errors (RFC 8914). */
  readonly errors: readonly { readonly code: number; readonly text: string }[];
}

const extendedErrorOption = 15;

async function main({ netns, name, everyMs, timeoutMs }: AskNames): Promise<void> {
  const errno = enterNetworkNamespace(openSync(netns, "r"));
  if (errno !== 0) throw new Error(`enter ${netns}: errno ${errno}`);
  const socket = createSocket("udp4");
  const pending = new Map<number, number>();
  socket.on("message", (bytes) => {
    const answer = packet.decode(bytes) as packet.DecodedPacket & { readonly rcode: string };
    const sentMs = pending.get(answer.id ?? 0);
    if (sentMs === undefined) return;
    pending.delete(answer.id ?? 0);
    parentPort?.postMessage(read(answer, sentMs));
  });
  // The port is closed while the agent is down.
  socket.on("error", () => undefined);
  for (let id = 1; ; id = (id + 1) & 0xffff) {
    const query = packet.encode({
      type: "query",
      id,
      questions: [{ type: "A", name }],
      additionals: [{ type: "OPT", name: ".", udpPayloadSize: 1232, flags: 0, options: [] } as never],
    });
    const sentMs = nowMs();
    pending.set(id, sentMs);
    for (const [old, atMs] of pending) if (atMs < sentMs - timeoutMs) pending.delete(old);
    socket.send(query, 8600, "127.0.0.1", () => undefined);
    await wait(everyMs);
  }
}

function read(answer: packet.DecodedPacket & { readonly rcode: string }, sentMs: number): NameAnswer {
  const options = (answer.additionals ?? []).flatMap((record) =>
    record.type === "OPT"
      ? (record.options as readonly { readonly code: number; readonly data: Buffer }[])
      : [],
  );
  return {
    askedMs: sentMs,
    rcode: answer.rcode,
    addresses: (answer.answers ?? []).flatMap((record) => (record.type === "A" ? [record.data] : [])),
    errors: options
      .filter(({ code }) => code === extendedErrorOption)
      .map(({ data }) => ({ code: data.readUInt16BE(0), text: data.subarray(2).toString() })),
  };
}

await main(workerData as AskNames);
