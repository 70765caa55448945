/** gRPC's health protocol (grpc.health.v1.Health/Check). The call is loaded with the first run of such a check. */

import { joinHostPort } from "../../base/addr/index.ts";
import { openSession } from "./http2-session.ts";
import type { CheckFields, ProbeContext, ProbeResult, ProbeType, Timing } from "./probe.ts";
import {
  hostFlaw,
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
  flawOf: hostFlaw,
  subjectOf: ({ host, port, service }) => `gRPC check ${joinHostPort(host, port)}${service && `/${service}`}`,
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
  const { callHealth } = await import("./grpc-call.ts");
  const status = await callHealth(await openSession(probe, context), probe.service, context);
  return status === "SERVING"
    ? { status: "passing", output: "success" }
    : { status: "critical", output: status };
}
