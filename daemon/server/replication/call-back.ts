/**
 * Tests the address of a joining server before etcd depends on it. The joining server greets on the ports of its future
 * member, and the admitting server repeats what it has read there. An open port alone proves nothing, because the address
 * may lead to another machine: behind their NAT adapters, all virtual machines of Vagrant are 10.0.2.15.
 */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { Ip } from "../../../base/addr/index.ts";
import { etcdPorts } from "./member/addresses.ts";
import { memberLimits } from "./member/limits.ts";

const ports = Object.values(etcdPorts);
const greetingBytes = 16;

/** Greets while `ask` runs. Returns its reply, and the ports that the reply has not confirmed. */
export async function whileGreeting<Reply extends { readonly greetings?: readonly string[] | undefined }>(
  address: Ip,
  ask: () => Promise<Reply>,
): Promise<{ readonly reply: Reply; readonly unreached: readonly number[] }> {
  const greeting = randomBytes(greetingBytes);
  const greeter = () => createServer((socket) => socket.on("error", () => undefined).end(greeting));
  const servers = ports.map((port) => greeter().listen(port, address));
  try {
    // A member that is to be replaced may still have the ports.
    const listening = await Promise.allSettled(servers.map((server) => once(server, "listening")));
    const reply = await ask();
    // Servers of 0.6.0 do not call back.
    const isMissed = (at: number) =>
      listening[at]?.status === "fulfilled" &&
      reply.greetings &&
      reply.greetings[at] !== greeting.toString("hex");
    return { reply, unreached: ports.filter((_, at) => isMissed(at)) };
  } finally {
    for (const server of servers) server.close();
  }
}

/** Returns an empty text for a port that does not greet. Never rejects. */
export function readGreetings(address: Ip): Promise<readonly string[]> {
  const read = (port: number) =>
    new Promise<string>((resolve) => {
      const socket = connect({ host: address, port, signal: AbortSignal.timeout(memberLimits.callBackMs) });
      socket.once("data", (data: Buffer) => {
        resolve(data.toString("hex", 0, greetingBytes));
        socket.destroy();
      });
      socket.on("error", () => undefined).once("close", () => resolve(""));
    });
  return Promise.all(ports.map(read));
}
