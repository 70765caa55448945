/** The world behind a lab's router: servers in both families, and name servers. No address is that of a real service. */
import { join } from "node:path";
import { sh } from "../closed/machines.ts";
import { ready, waitFor } from "../lab/command.ts";
import type { Lab } from "../lab/lab.ts";

/** Stand in for the addresses at which a provider serves DNS and metadata. Azure's is no link-local one. */
export const standIns = { linkLocal: "169.254.77.77", routed: "198.51.100.16" } as const;

export const servers = {
  4: ["198.51.100.1", "198.51.100.2", ...Object.values(standIns)],
  6: ["2001:db8:99::1", "2001:db8:99::2", "fd99::1"],
} as const;

/** Only `public` does not know the site's own names. */
export const nameServers = {
  site: "198.51.100.53",
  site6: "2001:db8:99::53",
  private: "10.99.0.53",
  distant: "198.51.100.54",
  public: "198.51.100.55",
  silent: "198.51.100.56",
} as const;

/** `wiki` needs the search list, and `printer` is a name without a domain. */
export const names = [
  "www.example.org",
  "alias.example.org",
  "files.corp.example",
  "wiki",
  "printer",
  "db.internal",
  "nas.local",
] as const;

export const records = [
  ["MX", "example.org"],
  ["SRV", "_ldap._tcp.corp.example"],
  ["TXT", "large.example.org"],
  ["PTR", "53.0.99.10.in-addr.arpa"],
] as const;

const publicZone = [
  `--host-record=www.example.org,${servers[4][0]},${servers[6][0]}`,
  "--cname=alias.example.org,www.example.org",
  "--mx-host=example.org,www.example.org",
  `--txt-record=large.example.org,${Array.from({ length: 8 }, () => "x".repeat(250))}`,
];
const siteZone = [
  `--host-record=files.corp.example,${servers[4][1]},${servers[6][2]}`,
  `--host-record=wiki.corp.example,printer,db.internal,nas.local,${servers[4][1]}`,
  `--host-record=ns.corp.example,${nameServers.private}`,
  "--srv-host=_ldap._tcp.corp.example,files.corp.example,389",
];

/** The options of a dnsmasq that reads and writes no file. */
export const dnsmasq = [
  "dnsmasq",
  "--keep-in-foreground",
  "--conf-file=/dev/null",
  "--pid-file=",
  "--log-facility=-",
  "--user=root",
  "--group=root",
  "--no-resolv",
  "--no-hosts",
  "--leasefile-ro",
];

export async function startOutside(lab: Lab): Promise<void> {
  const host = lab.addHost("outside", 3);
  const { silent, distant, public: publicServer, ...ofSite } = nameServers;
  const mirrored = [...servers[4], ...servers[6]];
  const all = [...new Set([...mirrored, ...Object.values(nameServers)])];
  const via = (ip: string) => (ip.includes(":") ? `fd77:0:0:3::${host.address.split(".")[3]}` : host.address);
  sh(host, all.map((ip) => `ip address add ${ip} dev lo ${ip.includes(":") ? "nodad" : ""}`).join("\n"));
  sh(
    host,
    `nft 'table ip quiet { chain in { type filter hook input priority 0; ip daddr ${silent} drop; }; }'`,
  );
  sh(lab.router, all.map((ip) => `ip route add ${ip} via ${via(ip)}`).join("\n"));
  const serve = (ips: readonly string[], zone: readonly string[]) =>
    host.start([...dnsmasq, "--local=/#/", "--bind-interfaces", `--listen-address=${ips}`, ...zone]);
  const started = [
    serve([...Object.values(ofSite), ...Object.values(standIns)], [...publicZone, ...siteZone]),
    serve([publicServer], [...publicZone, `--host-record=files.corp.example,${servers[4][0]}`]),
  ];
  const mirror = join(import.meta.dirname, "mirror.ts");
  await ready(host.start([process.execPath, mirror, distant, nameServers.site, ...mirrored]));
  for (const each of started) await waitFor("dnsmasq", () => each.stderr.includes("started"));
}
