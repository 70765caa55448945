/**
 * The naming schemes that users can enable with `--naming`. A scheme is one folder and one entry here: the command line, its
 * help and the agent read this list. Consul's scheme is always enabled and therefore not in it.
 */
import { parseFqdn } from "../base/addr/index.ts";
import type { FabricServer, NamingScheme, NamingSchemeFactory } from "./naming/naming-scheme.ts";

export const knownNamingSchemes = {
  skydns: {
    defaultDomain: "skydns.local",
    create: async (domain) => new (await import("./skydns/skydns-naming.ts")).SkyDnsNaming(domain),
  },
  mesos: {
    defaultDomain: "mesos",
    create: async (domain, servers) =>
      new (await import("./mesos/mesos-naming.ts")).MesosNaming(domain, servers),
  },
} as const satisfies Readonly<Record<string, NamingSchemeFactory>>;

type NamingSchemeName = keyof typeof knownNamingSchemes;

/** The domains of the enabled naming schemes, by the name of the scheme. */
export interface NamingOptions extends Readonly<Partial<Record<NamingSchemeName, string>>> {
  /** Lets records below `dns/stub` in SkyDNS's domain name the servers of other zones. Default: false. */
  readonly skydnsStubs?: boolean;
}

/** Loads the code of only these schemes. @throws ADDR_INVALID_NAME */
export async function loadNamingSchemes(
  domains: NamingOptions,
  servers: () => readonly FabricServer[],
): Promise<readonly NamingScheme[]> {
  const schemes: NamingScheme[] = [];
  for (const name of Object.keys(knownNamingSchemes) as NamingSchemeName[]) {
    const domain = domains[name];
    if (domain !== undefined) schemes.push(await knownNamingSchemes[name].create(parseFqdn(domain), servers));
  }
  return schemes;
}
