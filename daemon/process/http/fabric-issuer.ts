/** The source of a process's HTTPS certificate when the operator gives no files, and the names in that of a server. */
import { hostname, networkInterfaces } from "node:os";
import { type Ip, parseIp } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import {
  type CertificateIssuer,
  namesOfServer,
  type ServingCertificateRenewalOptions,
  type ServingNames,
} from "../../../control/index.ts";
import type { ProcessOptions } from "../options.ts";

/** Issues the fabric's certificates: on a server its own authority, on an agent its servers. */
export interface FabricIssuer
  extends Pick<ServingCertificateRenewalOptions, "issue" | "directory" | "mustName" | "clock"> {
  /** Notifies the listener when another authority signs, so that a new certificate is requested. */
  onAuthority(listener: () => void): () => void;
}

const unspecified: readonly string[] = ["0.0.0.0", "::"];

export function serverIssuer(
  issuer: Pick<CertificateIssuer, "issueServing" | "authorities">,
  names: () => ServingNames,
  clock: Clock,
): FabricIssuer {
  return {
    issue: (request) => issuer.issueServing(names(), request),
    mustName: [],
    clock,
    onAuthority: (listener) => issuer.authorities.onChange(listener),
  };
}

/** Returns the names of a server: those that the operator configured, and the addresses at which it is reached. */
export function serverNames(
  { datacenter, httpHosts = [], https, dnsDomains }: ProcessOptions,
  publicIp: Ip | undefined,
): ServingNames {
  const names = [hostname(), ...httpHosts.filter((name) => name !== "any")].map((name) => name.toLowerCase());
  const ip = https?.listen.ip;
  const addresses = ip === undefined || unspecified.includes(ip) ? hostAddresses() : [ip];
  return namesOfServer(
    datacenter,
    [...new Set(names)],
    [...new Set([...addresses, ...(publicIp ? [publicIp] : [])])],
    dnsDomains,
  );
}

function hostAddresses(): readonly Ip[] {
  return Object.values(networkInterfaces()).flatMap((entries) =>
    (entries ?? []).flatMap(({ address, internal }) =>
      internal || address.includes("%") || address.startsWith("fe80:") ? [] : [parseIp(address)],
    ),
  );
}
