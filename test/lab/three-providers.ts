/**
 * The production fabric at four sites that are 100 ms apart (distant-lab.ts). Each site is a zone.
 *
 * | site      | machines                                  |
 * | `cloud`   | the server s1                             |
 * | `twin`    | the server s2 with the private address of s1, and the node n2 |
 * | `hosting` | the server s3                             |
 * | `office`  | the node n1                               |
 */
import { DistantLab, sites } from "./distant-lab.ts";
import type { Host } from "./host.ts";
import { openProduction, type ProductionCluster } from "./production-fabric.ts";

const zones = { s1: "cloud", s2: "twin", s3: "hosting", n1: "office", n2: "twin" } as const;

export interface ThreeProviders {
  readonly lab: DistantLab;
  readonly cluster: ProductionCluster;
  readonly hosts: Readonly<Record<keyof typeof zones, Host>>;
}

export async function openThreeProviders(): Promise<ThreeProviders> {
  const lab = new DistantLab();
  // It knows no name. The machine's own resolver may have a private address, which no site must ask.
  lab.router.start([
    "dnsmasq",
    "--keep-in-foreground",
    "--user=root",
    "--pid-file",
    "--no-resolv",
    "--address=/#/",
  ]);
  const cluster = await openProduction({
    lab,
    hosts: Object.fromEntries(Object.entries(zones).map(([name, zone]) => [name, sites[zone]])),
    agent: (host) => [
      "--wireguard-go",
      "--upstream",
      "192.0.2.1",
      "--zone",
      zones[host.name as keyof typeof zones],
    ],
  });
  const hosts = Object.fromEntries(cluster.hosts.map((host) => [host.name, host])) as ThreeProviders["hosts"];
  return { lab, cluster, hosts };
}
