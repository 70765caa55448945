/**
 * Connects, performs a TLS handshake if configured, and disconnects. A refused connection is reported immediately, a
 * missing reply after the timeout.
 */
import { joinHostPort } from "../../base/addr/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import { errorText, openConnection } from "./connection.ts";
import type { ProbeContext, ProbeResult, ProbeType, Timing } from "./probe.ts";
import { type ProbeTarget, type ProbeTls, readTarget, readTls, targetProblem, tlsOptions } from "./target.ts";

export interface TcpProbe extends Timing, ProbeTarget, ProbeTls {
  readonly kind: "tcp";
}

export const tcpProbe: ProbeType<TcpProbe> = {
  kind: "tcp",
  field: "TCP",
  options: ["tcpusetls", ...tlsOptions],
  read: (fields) => ({ ...readTarget(fields, "TCP"), ...readTls(fields, "tcpusetls") }),
  problemOf: targetProblem,
  run: connectTcp,
};

async function connectTcp(probe: TcpProbe, context: ProbeContext): Promise<ProbeResult> {
  const target = `TCP connect ${joinHostPort(probe.host, probe.port)}`;
  try {
    const socket = await openConnection(probe, context);
    socket.destroy();
    return { status: "passing", output: `${target}: Success` };
  } catch (error) {
    const late = `no answer within ${formatDuration(context.timeoutMs)}`;
    const text = context.signal.aborted ? late : errorText(error as Error);
    return { status: "critical", output: `${target}: ${text}` };
  }
}
