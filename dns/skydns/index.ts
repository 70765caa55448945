/** SkyDNS's naming scheme, answered from its records in the key/value store. */
import type { NamingSchemeFactory } from "../naming/naming-scheme.ts";
import { SkyDnsNaming } from "./skydns-naming.ts";

export { StubZones } from "./stub-zones.ts";

export const skyDnsNaming: NamingSchemeFactory = {
  defaultDomain: "skydns.local",
  create: (domain) => new SkyDnsNaming(domain),
};
