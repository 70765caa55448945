/** Examines the certificates of the fabric's authority, of the links and of the nodes. Pure. */
import type { FabricProblem, FabricStatus } from "../../api/index.ts";
import { fabricProblem, fabricStatusLimits } from "../../daemon/process/index.ts";
import type { Findings } from "./findings.ts";

export type CertificateFacts = Omit<FabricStatus["certificates"][number], "state">;

export function examineCertificates(
  all: readonly CertificateFacts[],
  nowMs: number,
): Findings<"certificates"> {
  const isExpiring = (certificate: CertificateFacts) => warnedAtMs(certificate) <= nowMs;
  return {
    certificates: all
      .filter((certificate) => certificate.kind !== "node" || isExpiring(certificate))
      .slice(0, fabricStatusLimits.listedMax)
      .map((certificate) => ({ ...certificate, state: isExpiring(certificate) ? "expiring" : "ok" })),
    problems: all.filter(isExpiring).map((certificate) => problemOf(certificate, nowMs)),
  };
}

function warnedAtMs({ kind, expiresAtMs }: CertificateFacts): number {
  const { authorityWarningMs, certificateWarningMs } = fabricStatusLimits;
  return expiresAtMs - (kind === "authority" ? authorityWarningMs : certificateWarningMs);
}

function problemOf(certificate: CertificateFacts, nowMs: number): FabricProblem {
  const { kind, subject, expiresAtMs } = certificate;
  return fabricProblem({
    code: "certificate-expiring",
    facts: { kind, subject, leftMs: expiresAtMs - nowMs },
    kind: "certificate",
    subject,
    ...(kind === "node" && { node: subject }),
    sinceMs: warnedAtMs(certificate),
  });
}
