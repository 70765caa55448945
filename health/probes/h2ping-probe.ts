/** Sends an HTTP/2 PING frame (RFC 9113 section 6.7), which every server must answer. Uses TLS unless disabled. */
import { joinHostPort } from "../../base/addr/index.ts";
import { openSession } from "./http2-session.ts";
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

export interface H2PingProbe extends Timing, ProbeTarget, ProbeTls {
  readonly kind: "h2ping";
}

export const h2PingProbe: ProbeType<H2PingProbe> = {
  kind: "h2ping",
  field: "H2PING",
  options: ["h2pingusetls", ...tlsOptions],
  read: (fields) => ({ ...readTarget(fields, "H2PING"), ...readTls(fields, "h2pingusetls", true) }),
  problemOf: targetProblem,
  flawOf: hostFlaw,
  subjectOf: ({ host, port }) => `HTTP2 ping ${joinHostPort(host, port)}`,
  run: ping,
};

async function ping(probe: H2PingProbe, context: ProbeContext): Promise<ProbeResult> {
  const session = await openSession(probe, context);
  return new Promise((resolve, reject) => {
    session.ping((error) =>
      error ? reject(error) : resolve({ status: "passing", output: "was successful" }),
    );
  });
}
