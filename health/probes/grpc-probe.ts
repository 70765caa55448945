/** gRPC's health protocol (grpc.health.v1.Health/Check). grpc-js is loaded with the first run of such a check. */

import { joinHostPort } from "../../base/addr/index.ts";
import { messageOf } from "../../base/errors/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import { allowsTarget, targetRefused } from "./allowed-targets.ts";
import type { CheckFields, ProbeContext, ProbeResult, ProbeType, Timing } from "./probe.ts";
import {
  type ProbeTarget,
  type ProbeTls,
  parseTarget,
  readTls,
  targetProblem,
  tlsOptions,
} from "./target.ts";

/** Passes when the service reports SERVING. */
export interface GrpcProbe extends Timing, ProbeTarget, ProbeTls {
  readonly kind: "grpc";
  /** "": the whole server. */
  readonly service: string;
}

export const grpcProbe: ProbeType<GrpcProbe> = {
  kind: "grpc",
  field: "GRPC",
  options: ["grpcusetls", ...tlsOptions],
  read: (fields) => ({ ...readServiceTarget(fields), ...readTls(fields, "grpcusetls") }),
  problemOf: targetProblem,
  run: checkHealth,
};

/** Reads `host:port/service`; the service is optional. */
function readServiceTarget(fields: CheckFields): ProbeTarget & Pick<GrpcProbe, "service"> {
  const text = (fields.text("grpc") ?? "").trim();
  const slash = text.indexOf("/");
  const address = slash < 0 ? text : text.slice(0, slash);
  return { ...parseTarget("GRPC", address), service: slash < 0 ? "" : text.slice(slash + 1) };
}

async function checkHealth(probe: GrpcProbe, context: ProbeContext): Promise<ProbeResult> {
  const { signal, timeoutMs, allowed } = context;
  const name = `gRPC check ${joinHostPort(probe.host, probe.port)}${probe.service && `/${probe.service}`}`;
  try {
    // grpc-js resolves names itself, so a limited check must name an allowed address.
    if (allowed && !allowsTarget(allowed, probe.host, probe.port))
      throw targetRefused(allowed, probe.host, probe.port);
    const { callHealth } = await import("./grpc-call.ts");
    const status = await callHealth(probe, probe.service, signal, timeoutMs);
    return status === "SERVING"
      ? { status: "passing", output: `${name}: success` }
      : { status: "critical", output: `${name}: ${status}` };
  } catch (error) {
    const text = signal.aborted ? `no answer within ${formatDuration(timeoutMs)}` : messageOf(error);
    return { status: "critical", output: `${name}: ${text}` };
  }
}
