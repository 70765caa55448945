/** Traffic between the containers of a `DistantLab`, and what the Internet sees of it. */
import { isPublicIp, parseIp } from "../../base/addr/index.ts";
import type { NodePath } from "../../daemon/index.ts";
import { wireguardLinkOf } from "./cloud-fabric.ts";
import { waitFor } from "./command.ts";
import type { DistantLab } from "./distant-lab.ts";
import type { LabFabric } from "./fabric.ts";
import type { Host } from "./host.ts";
import { componentOf } from "./local-api.ts";
import { addressesOf, type Member } from "./test-cluster.ts";

/** Covers several handshakes, the delay of the fallback, and the proof of a path that was lost before. */
export const settleMs = 90_000;

export function pathOf(from: Host, to: Host): NodePath | undefined {
  const paths = componentOf(from, "overlay")?.details?.["nodes"] as NodePath[];
  return paths.find(({ node }) => node === to.name);
}

/** Waits until both nodes have this kind of path to the other. */
export async function pathBecomes(a: Host, b: Host, way: NodePath["way"]): Promise<void> {
  const isThere = () => pathOf(a, b)?.way === way && pathOf(b, a)?.way === way;
  await waitFor(`the path ${way} between ${a.name} and ${b.name}`, isThere, settleMs);
}

/** Waits until a row of the host's status has this text, and returns the row's summary. */
export function statusSays(host: Host, row: string, text: string): Promise<string> {
  const matching = () => {
    const summary = componentOf(host, row)?.summary ?? "no such row";
    if (!summary.includes(text)) throw new Error(summary);
    return summary;
  };
  return waitFor(`"${text}" in the row ${row} of ${host.name}`, matching, settleMs);
}

export async function answers(from: Member, address: string): Promise<boolean> {
  return (await from.container.runAsync(["ping", "-c1", "-W2", address])).status === 0;
}

/** Waits until the containers have exchanged packets in both families. */
export async function talk(from: Member, to: Member): Promise<void> {
  for (const address of addressesOf(to.result))
    await waitFor(`${from.host.name} to reach ${address}`, () => answers(from, address), settleMs);
}

/** Pings in both families. Returns a function that stops, and resolves with the numbers of the lost pings. */
export async function keepPinging(from: Member, to: Member): Promise<() => Promise<number[]>> {
  const pings = addressesOf(to.result).map((address) =>
    from.container.start(["ping", "-n", "-i0.05", address]),
  );
  const answered = (stdout: string) =>
    [...stdout.matchAll(/bytes from .* icmp_seq=(\d+)/g)].map(([, n]) => Number(n));
  await waitFor(
    "the first answers",
    () => pings.every(({ stdout }) => answered(stdout).length > 0),
    settleMs,
  );
  return async () => {
    const lost: number[] = [];
    for (const ping of pings) {
      const last = Math.max(...answered(ping.stdout));
      // Answers may overtake each other, so those up to `last` are complete only some time later.
      await waitFor("further answers", () => answered(ping.stdout).some((n) => n > last + 20), settleMs);
      await ping.stop();
      const seen = new Set(answered(ping.stdout));
      for (let n = 1; n <= last; n++) if (!seen.has(n)) lost.push(n);
    }
    return lost;
  };
}

/** Counts the packets of VXLAN that reach the Internet, and those among them that carry a ping of a container. */
export function countVxlan(lab: DistantLab): () => { readonly all: number; readonly pings: number } {
  const vxlan = "udp dport 4789";
  const input = `table ip wire {}
    delete table ip wire
    table ip wire { chain count { type filter hook prerouting priority raw;
      ${vxlan} counter
      ${vxlan} @th,224,16 0x0800 @th,312,8 1 counter
      ${vxlan} @th,224,16 0x86dd @th,288,8 58 @th,560,8 128 counter
    }; }\n`;
  lab.router.run(["nft", "-f", "-"], { input });
  return () => {
    const listed = lab.router.run(["nft", "list table ip wire"]);
    const [all = 0, ipv4 = 0, ipv6 = 0] = [...listed.matchAll(/packets (\d+)/g)].map(([, n]) => Number(n));
    return { all, pings: ipv4 + ipv6 };
  };
}

/** Drops WireGuard between two hosts on the Internet. Returns a function that opens the ports again. */
export function blockWireguard(lab: DistantLab, a: Host, b: Host): () => void {
  const ends = `{ ${lab.seenAs(a)}, ${lab.seenAs(b)} }`;
  const table = `table ip blocked_${a.name}_${b.name}`;
  const drop = `ip saddr ${ends} ip daddr ${ends} udp dport { 51872, 51873 } drop`;
  lab.router.run(["nft", `${table} { chain forward { type filter hook forward priority 0; ${drop}; }; }`]);
  return () => void lab.router.run(["nft", `delete ${table}`]);
}

/** Returns what the hosts' sites have sent into the Internet to a private address, or from one that is not theirs. */
export function abuse(lab: DistantLab, hosts: readonly Host[]): string[] {
  return [...Map.groupBy(hosts, (host) => lab.siteOf(host))].flatMap(([site, own]) => {
    const sources = own.flatMap((host) => [lab.seenAs(host), lab.gatewayOf(host).address]);
    return lab
      .sent(site)
      .filter(({ from, to }) => !isPublicIp(parseIp(to)) || !sources.includes(from))
      .map(({ from, to, packets }) => `${packets} from ${from} to ${to}`);
  });
}

/** Ends the agent and deletes its tunnels, as a reboot does. `wireguard-go` exits with its link. */
export async function loseTunnels({ fabric }: { readonly fabric: LabFabric }, host: Host): Promise<void> {
  await fabric.agent(host).killHard();
  for (const link of [wireguardLinkOf(host), "heddle0"]) host.tryRun(["ip", "link", "delete", link]);
}
