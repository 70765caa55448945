/**
 * The CPU time of small packets from one container to another. The kernel carries a packet through both hosts within the
 * sender's system call, and the receiver never reads. So the sender's CPU time is the cost of the path.
 */
import { spawn } from "node:child_process";
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";

/** Packets per CPU second. A flow that is never answered passes the rules for new connections with each packet. */
export interface Rates {
  readonly first: number;
  readonly established: number;
}

interface Ends {
  readonly sender: Container;
  readonly receiver: Container;
  readonly from: string;
  readonly to: string;
}

/** The same on both ends. */
const ports = { first: 10_000, established: 10_001 } as const;
const lifeMs = 30 * 60_000;

export async function startPacketSender({ sender, receiver, from, to }: Ends) {
  const program = [process.execPath, import.meta.filename];
  const sink = receiver.start([...program, "receive", from]);
  await waitFor("the receiver", () => sink.stdout !== "");
  const args = [`--net=${sender.netns}`, ...program, "send", to];
  const child = spawn("nsenter", args, { stdio: ["pipe", "pipe", "inherit"], timeout: lifeMs });
  const answers = createInterface(child.stdout)[Symbol.asyncIterator]();
  return {
    async send(packets: number): Promise<Rates> {
      child.stdin.write(`${packets}\n`);
      return JSON.parse((await answers.next()).value ?? "");
    },
    [Symbol.dispose]: () => child.kill(),
  };
}

async function open(port: number, peer: string): Promise<Socket> {
  const socket = createSocket("udp4").bind(port);
  socket.connect(port, peer);
  await once(socket, "connect");
  return socket;
}

function rateOf(socket: Socket, packets: number): number {
  const payload = Buffer.alloc(64);
  const before = process.threadCpuUsage();
  for (let sent = 0; sent < packets; sent++) socket.send(payload);
  const { user, system } = process.threadCpuUsage(before);
  return packets / ((user + system) / 1e6);
}

if (import.meta.main) {
  const [role, peer = ""] = process.argv.slice(2);
  const first = await open(ports.first, peer);
  const established = await open(ports.established, peer);
  if (role === "receive") {
    established.send("x");
    process.stdout.write("ready\n");
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, lifeMs);
  } else {
    for await (const line of createInterface(process.stdin)) {
      const rates = { first: rateOf(first, Number(line)), established: rateOf(established, Number(line)) };
      process.stdout.write(`${JSON.stringify(rates)}\n`);
    }
  }
  process.exit();
}
