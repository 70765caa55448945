/** Rules of policy routing, in both families. */
import { portRanges } from "../ports.ts";
import type { Site } from "../site.ts";
import { type Family, families } from "../twins.ts";
import type { Part } from "./part.ts";

const [whole = ""] = portRanges("whole").map((range) => range.join("-"));

/** The firewall's catalogue has rules that set the mark. */
const selectors: Readonly<Record<string, (site: Site, family: Family) => string>> = {
  "by port": ({ twin }, family) =>
    `to ${twin.places.db.addresses[family]} ipproto udp dport ${whole} blackhole`,
  "by incoming link": ({ links }) => `iif ${links["way out"]} ipproto udp sport ${whole} blackhole`,
  "by mark": () => "fwmark 0x10/0x10 blackhole",
  "by TOS": () => "tos 0x10 blackhole",
  "without default routes": () => "lookup main suppress_prefixlength 0",
};

export const routingParts: readonly Part[] = Object.entries(selectors).map(([name, selector], index) => ({
  name: `routing rule ${name}`,
  isServed: true,
  apply(site) {
    for (const family of families)
      site.change(
        `ip -${family} rule add priority ${10 + index} ${selector(site, family)}`,
        `ip -${family} rule delete priority ${10 + index}`,
      );
  },
}));
