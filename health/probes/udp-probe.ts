/**
 * Sends one empty datagram to each address of the name. Any reply passes. A closed port is refused by its host (ICMP).
 * No reply until the timeout is critical, as in Consul, since a service that hangs behaves the same way.
 */

import { createSocket } from "node:dgram";
import { joinHostPort } from "../../base/addr/index.ts";
import { addressesOf } from "./connection.ts";
import type { ProbeContext, ProbeResult, ProbeType, Timing } from "./probe.ts";
import { hostFlaw, type ProbeTarget, readTarget, targetProblem } from "./target.ts";

export interface UdpProbe extends Timing, ProbeTarget {
  readonly kind: "udp";
}

export const udpProbe: ProbeType<UdpProbe> = {
  kind: "udp",
  field: "UDP",
  options: [],
  read: (fields) => readTarget(fields, "UDP"),
  problemOf: targetProblem,
  flawOf: hostFlaw,
  subjectOf: ({ host, port }) => `UDP connect ${joinHostPort(host, port)}`,
  run: sendDatagram,
};

async function sendDatagram(probe: UdpProbe, context: ProbeContext): Promise<ProbeResult> {
  const addresses = await addressesOf(probe, context);
  return new Promise((resolve, reject) => {
    const errors = new Map<string, Error>();
    for (const { address, family } of addresses) {
      const socket = context.scope.own(createSocket(family === 6 ? "udp6" : "udp4"), (own) => own.close());
      const fail = (error: Error) => {
        errors.set(address, error);
        if (addresses.every((each) => errors.has(each.address)))
          reject(new AggregateError(errors.values(), ""));
      };
      socket.on("error", fail);
      socket.once("message", () => resolve({ status: "passing", output: "Success" }));
      socket.once("connect", () => socket.send(Buffer.alloc(0), (error) => error && fail(error)));
      socket.connect(probe.port, address);
    }
  });
}
