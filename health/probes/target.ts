/** The target of a probe, and its TLS settings: their fields, JSON form and validation. */
import { isIP } from "node:net";
import { type CheckFields, invalidCheck, withValue } from "./probe.ts";

export interface ProbeTarget {
  readonly host: string;
  readonly port: number;
}

export interface ProbeTls {
  readonly tls?: boolean;
  readonly tlsSkipVerify?: boolean;
  /** Name for SNI and certificate verification; replaces the host. */
  readonly tlsServerName?: string;
}

export const tlsOptions: readonly string[] = ["tlsskipverify", "tlsservername"];

/** Reads `host:port` from a field. @throws HEALTH_INVALID_CHECK */
export function readTarget(fields: CheckFields, field: string): ProbeTarget {
  return parseTarget(field, (fields.text(field.toLowerCase()) ?? "").trim());
}

/** @throws HEALTH_INVALID_CHECK */
export function parseTarget(field: string, text: string): ProbeTarget {
  const match = /^(?:\[([^\]]+)\]|([^:]*)):(\d{1,5})$/.exec(text);
  const port = Number(match?.[3]);
  if (!match || port < 1 || port > 65_535)
    throw invalidCheck(`${field} must be host:port, not ${JSON.stringify(text)}`);
  return { host: match[1] || match[2] || "127.0.0.1", port };
}

/** @param switchField the field that turns TLS on or off */
export function readTls(fields: CheckFields, switchField: string, byDefault = false): ProbeTls {
  return withValue({
    tls: fields.boolean(switchField) ?? byDefault,
    tlsSkipVerify: fields.boolean("tlsskipverify"),
    tlsServerName: fields.text("tlsservername"),
  });
}

export function targetProblem({ host, port }: ProbeTarget): string | undefined {
  if (host === "") return "its host is empty";
  return Number.isInteger(port) && port >= 1 && port <= 65_535
    ? undefined
    : `its port ${port} is outside of 1-65535`;
}

/** Letters of any script are allowed, because the lookup converts them to Punycode. */
const hostName = /^[\p{L}\p{M}\p{N}_.-]{1,254}$/u;

export function hostFlaw({ host }: ProbeTarget): string | undefined {
  if (isIP(host) !== 0 || hostName.test(host)) return undefined;
  return `its host ${JSON.stringify(host)} is no name or IP address`;
}
