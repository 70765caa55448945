/** Examines the certificates of the fabric's authority, of the links and of the nodes. Pure. */
import type { FabricProblem, FabricStatus } from "../../api/index.ts";
import { formatAge } from "../../base/text/index.ts";
import { fabricStatusLimits } from "../../daemon/process/index.ts";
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
  const end = expiresAtMs > nowMs ? `expires in ${formatAge(expiresAtMs - nowMs)}` : "has expired";
  const text = {
    authority: {
      summary: `the fabric's certificate authority ${end}`,
      fix: "run `heddle ca rotate` on a server's host",
    },
    link: {
      summary: `the certificate of the link to ${subject} ${end}, and was not renewed`,
      fix: "repair the link, which then renews it; see `heddle link ls`",
    },
    node: {
      node: subject,
      summary: `the certificate of node ${subject} ${end}, and was not renewed`,
      fix: "check the node's clock and disk; its log names the cause of the failed renewal",
    },
  }[kind];
  return {
    code: "certificate-expiring",
    kind: "certificate",
    subject,
    ...text,
    sinceMs: warnedAtMs(certificate),
  };
}
