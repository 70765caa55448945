/**
 * The naming schemes that users can enable with `--naming`. A scheme is one folder that exports a
 * `NamingSchemeFactory`, and one entry here: the command line, its help and the DNS server read this list. Consul's
 * scheme is always enabled and therefore not in it.
 */
import { mesosNaming } from "./mesos/index.ts";
import type { NamingSchemeFactory } from "./naming/naming-scheme.ts";
import { skyDnsNaming } from "./skydns/index.ts";

export const knownNamingSchemes = {
  skydns: skyDnsNaming,
  mesos: mesosNaming,
} as const satisfies Readonly<Record<string, NamingSchemeFactory>>;

export type NamingSchemeName = keyof typeof knownNamingSchemes;
