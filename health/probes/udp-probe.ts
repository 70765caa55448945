/**
 * Sends one empty datagram to each address of the name. Any reply passes. A closed port is refused by its host (ICMP).
 * No reply until the timeout is critical, as in Consul, since a service that hangs behaves the same way.
 */

import { createSocket, type Socket } from "node:dgram";
import type { LookupAddress } from "node:dns";
import { joinHostPort } from "../../base/addr/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import { addressesOf, errorText } from "./connection.ts";
import type { ProbeContext, ProbeResult, ProbeType, Timing } from "./probe.ts";
import { type ProbeTarget, readTarget, targetProblem } from "./target.ts";

export interface UdpProbe extends Timing, ProbeTarget {
  readonly kind: "udp";
}

export const udpProbe: ProbeType<UdpProbe> = {
  kind: "udp",
  field: "UDP",
  options: [],
  read: (fields) => readTarget(fields, "UDP"),
  problemOf: targetProblem,
  run: sendDatagram,
};

async function sendDatagram(probe: UdpProbe, context: ProbeContext): Promise<ProbeResult> {
  const { signal, timeoutMs } = context;
  const target = `UDP connect ${joinHostPort(probe.host, probe.port)}`;
  try {
    await answerOf(await addressesOf(probe, context), probe.port, signal);
    return { status: "passing", output: `${target}: Success` };
  } catch (error) {
    const text = signal.aborted ? `no answer within ${formatDuration(timeoutMs)}` : errorText(error as Error);
    return { status: "critical", output: `${target}: ${text}` };
  }
}

/** @throws the signal's reason, or why every address failed */
function answerOf(addresses: readonly LookupAddress[], port: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const open = new Set<Socket>();
    const errors: Error[] = [];
    const end = (settle: () => void) => {
      signal.removeEventListener("abort", onAbort);
      for (const socket of open) socket.close();
      open.clear();
      settle();
    };
    const onAbort = () => end(() => reject(signal.reason as Error));
    for (const { address, family } of addresses) {
      const socket = createSocket(family === 6 ? "udp6" : "udp4");
      open.add(socket);
      const fail = (error: Error) => {
        if (!open.delete(socket)) return;
        socket.close();
        errors.push(error);
        if (open.size === 0) end(() => reject(errors.length === 1 ? error : new AggregateError(errors, "")));
      };
      socket.on("error", fail);
      socket.once("message", () => end(resolve));
      socket.connect(port, address, (error?: Error) => {
        if (error) fail(error);
        else if (open.has(socket)) socket.send(Buffer.alloc(0), (failed) => failed && fail(failed));
      });
    }
    signal.addEventListener("abort", onAbort, { once: true });
    if (signal.aborted) onAbort();
  });
}
