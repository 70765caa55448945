/** The faults of the fabric over three clouds, each with the status that it calls for, and the probes that see them. */
import { join } from "node:path";
import { ApiClient } from "../../../api/index.ts";
import { apiSockets } from "../../../daemon/index.ts";
import type { CloudFabric, Workload } from "../../lab/cloud-fabric.ts";
import { type Cloud, openPorts } from "../../lab/clouds.ts";
import type { Host } from "../../lab/host.ts";
import { dropping } from "../status/drop.ts";
import { anyOf, type Cause, type Expectation } from "../status/judge.ts";
import { connects, pairsOf, pings, resolves } from "../status/probes.ts";
import { type LiveProbe, type Outage, StatusWatch, statusTimeoutMs } from "../status/watch.ts";

export const agentOptions = ["--wireguard-go", "--wireguard-key-lifetime", "3m"];
/** Every path must carry it in IPv6 (RFC 8200 section 5). */
const largeBytes = 1280;

export function watchClouds(
  fabric: CloudFabric,
  workloads: readonly Workload[],
  log: (line: string) => void,
) {
  const hosts = Object.values(fabric.hosts);
  const api = ({ runDir }: Host) =>
    new ApiClient({ kind: "unix", path: join(runDir, apiSockets.agent) }, { timeoutMs: statusTimeoutMs });
  const watch = new StatusWatch(Object.fromEntries(hosts.map((host) => [host.name, api(host)])), log);
  const between = pairsOf(workloads).flatMap(([from, to]): LiveProbe[] => {
    if (from.network !== to.network) return [];
    const { netns } = from.container;
    const ends = [from.host.name, to.host.name];
    return from.network === "plain"
      ? [{ kind: "packets", ends, works: () => pings(netns, to.ipv4) }]
      : [{ kind: "large packets", ends, works: () => pings(netns, to.ipv6, largeBytes) }];
  });
  const own = hosts.flatMap(({ name, netns }): LiveProbe[] => [
    { kind: "names", ends: [name], works: () => resolves(netns, "127.0.0.1", 8600, `${name}.node.consul`) },
    // Without its server, a node gets no new names.
    { kind: "names", ends: [name], works: () => connects(netns, fabric.a.publicAddress, openPorts.tcp) },
  ]);
  watch.probe(...between, ...own);
  return watch;
}

export function killed(fabric: CloudFabric, host: Host): Outage {
  return {
    title: `kill the agent of ${host.name}`,
    begin: () => fabric.killAgent(host),
    end: () => fabric.startAgent(host, agentOptions),
    ...isolating([host]),
  };
}

export function unplugged(fabric: CloudFabric, cloud: Cloud, host: Host): Outage {
  return {
    title: `unplug ${host.name}`,
    begin: () => cloud.cable(host, false),
    end: () => cloud.cable(host, true),
    // The server's own agent reaches it through the gateway, too.
    ...isolating(host === fabric.a.edge ? Object.values(fabric.hosts) : [host]),
  };
}

/** Without `other`, cuts the cloud from all others. */
export function cut({ clouds, a, b, c }: CloudFabric, cloud: Cloud, other?: Cloud): Outage {
  const others = other ? [other] : [a, b, c].filter((each) => each !== cloud);
  const serverless = cloud === a ? others : others.includes(a) ? [cloud] : [];
  return {
    title: `cut ${cloud.name} from ${other?.name ?? "all others"}`,
    begin: () => clouds.cut(cloud, other),
    end: () => clouds.heal(),
    ...isolating(serverless.flatMap(({ hosts }) => hosts)),
  };
}

/** A router drops the large UDP packets of one cloud. */
export function narrowed({ clouds }: CloudFabric, { name, publicAddress }: Cloud): Outage {
  const large = ["saddr", "daddr"].map(
    (side) => `ip ${side} ${publicAddress} ip protocol udp ip length > 1300`,
  );
  return {
    title: `narrow the uplink of ${name}`,
    ...dropping(clouds.internet, "forward", ...large),
    causes: ({ kind, ends }) => (kind === "large packets" ? ends.map((end) => ["mtu", end]) : []),
    entails: [["mtu"]],
  };
}

/** Any path may depend on a relay, so every fault may break every path. */
function isolating(hosts: readonly Host[]): Omit<Expectation, "title"> {
  const isolates = hosts.map(({ name }) => name);
  const relays = isolates.filter((name) => name === "b1" || name === "c1");
  const down = (names: readonly string[]) => names.map((name): Cause => ["node", name]);
  return {
    isolates,
    causes: ({ kind, ends }) => {
      const lost = ends.filter((end) => isolates.includes(end));
      return lost.length > 0 || kind === "names"
        ? down(lost)
        : [...ends.map((end): Cause => ["path", end]), ...down(relays)];
    },
    entails: [["path"], ...isolates.flatMap(anyOf)],
  };
}
