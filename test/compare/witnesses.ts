/** Reads what the kernel has seen of the traffic: headers at the places, the counts of other programs, and conntrack. */
import { once } from "node:events";
import { get } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { Site } from "./site.ts";
import { unheard } from "./traffic.ts";
import { families, type Twin } from "./twins.ts";

/** Outcomes by their subject, in words that are the same for both twins. */
export type Facts = ReadonlyMap<string, string>;

/** Conntrack keeps a connection with unacknowledged data for this long, and a healthy one for days. */
const shortSecondsMax = 300;
const answerMaxMs = 60_000;

/** A place is silent after it has sent a reset, as a firewall is. A second reset would hide the loss of the first. */
export function installWitnesses({ places }: Twin): void {
  const headers = [
    ["4", "ip", "ttl"],
    ["6", "ip6", "hoplimit"],
  ].map(([family, ip, ttl]) => ({
    set: `set seen${family} { typeof meta l4proto . ${ip} ${ttl} . meta mark; flags dynamic; counter; }`,
    rules: `${ip} dscp != 0 meta mark set 1; add @seen${family} { meta l4proto . ${ip} ${ttl} . meta mark }`,
  }));
  const table = `table inet witness {
    set silent { type inet_service . inet_service; flags dynamic, timeout; timeout 2m; }
    ${headers.map(({ set }) => set).join("\n")}
    chain note { ${headers.map(({ rules }) => rules).join("; ")}; }
    chain sent { type filter hook output priority 0; tcp flags rst add @silent { tcp sport . tcp dport }; }
    chain received { type filter hook input priority 0
      tcp dport . tcp sport @silent drop
      meta l4proto tcp @ih,0,32 0x${Buffer.from(unheard).toString("hex")} drop
      tcp flags psh jump note
      meta l4proto udp jump note
    }
  }`;
  for (const place of Object.values(places)) place.run(["nft", table]);
}

export function resetWitnesses({ twin, counters }: Site): void {
  const script = families.map((family) => `flush set inet witness seen${family}`).join("; ");
  for (const place of Object.values(twin.places)) place.run(["nft", script]);
  for (const counter of counters.values()) counter.reset();
}

/** The number of TCP segments depends on timing, so only datagrams are counted. */
export function witnessed({ twin, counters }: Site): Facts {
  const facts = new Map([...counters].map(([name, counter]) => [`${name} sees`, counter.read()]));
  for (const [name, place] of Object.entries(twin.places)) {
    const sets = place.run(["nft", "-p", "list table inet witness"]).split("set seen").slice(1);
    for (const set of sets)
      for (const [, protocol, ttl, mark, packets] of set.matchAll(
        /(\d+) \. (\d+) \. (\w+) counter packets (\d+)/g,
      ))
        facts.set(
          `${name} gets IPv${set[0]} with TTL ${ttl}${Number(mark) ? " and a DSCP" : ""}, ${protocol === "6" ? "TCP" : "UDP"}`,
          protocol === "6" ? "segments" : `${packets} datagrams`,
        );
  }
  return facts;
}

/** Returns the client ports of the TCP connections that conntrack would keep for longer than a few minutes. */
export function lastingPorts({ host }: Twin): Set<number> {
  const entries = host.run(["conntrack", "-L", "-p", "tcp"]).matchAll(/^tcp +6 (\d+) .*? sport=(\d+)/gm);
  return new Set(
    [...entries].filter(([, seconds]) => Number(seconds) > shortSecondsMax).map(([, , port]) => Number(port)),
  );
}

/** Returns the number of packets that the cache has forwarded. It is read often, so without a process. */
export async function hitsOf({ host }: Twin): Promise<number> {
  const request = get({
    socketPath: join(host.runDir, "api.sock"),
    path: "/v1/agent/metrics?format=prometheus",
    agent: false,
    signal: AbortSignal.timeout(answerMaxMs),
  });
  const [response] = await once(request, "response");
  return Number(/^heddle_fast_path_hits_total (\d+)/m.exec(await text(response))?.[1]);
}
