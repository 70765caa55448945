/**
 * Connects, performs a TLS handshake if configured, and disconnects. A refused connection is reported immediately, a
 * missing reply after the timeout.
 */
import { joinHostPort } from "../../base/addr/index.ts";
import { openConnection } from "./connection.ts";
import type { ProbeContext, ProbeResult, ProbeType, Timing } from "./probe.ts";
import {
  hostFlaw,
  type ProbeTarget,
  type ProbeTls,
  readTarget,
  readTls,
  targetProblem,
  tlsOptions,
} from "./target.ts";

export interface TcpProbe extends Timing, ProbeTarget, ProbeTls {
  readonly kind: "tcp";
}

export const tcpProbe: ProbeType<TcpProbe> = {
  kind: "tcp",
  field: "TCP",
  options: ["tcpusetls", ...tlsOptions],
  read: (fields) => ({ ...readTarget(fields, "TCP"), ...readTls(fields, "tcpusetls") }),
  problemOf: targetProblem,
  flawOf: hostFlaw,
  subjectOf: ({ host, port }) => `TCP connect ${joinHostPort(host, port)}`,
  run: connectTcp,
};

async function connectTcp(probe: TcpProbe, context: ProbeContext): Promise<ProbeResult> {
  await openConnection(probe, context);
  return { status: "passing", output: "Success" };
}
