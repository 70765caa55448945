/**
 * The time from a failure until an outside client gets answers from another node: one client on the LAN, one behind a BGP
 * router, each in both families. The clients send UDP every 10 ms. The node that fails also has the only server.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "../lab/command.ts";
import { addressOf, onLan, PublicLab, publicPort, routed, who } from "../lab/public-lab.ts";
import { type BenchResult, benchRow, machine } from "./result.ts";

const rounds = 3;
const budgetMs = { critical: 1000, node_failure: 10_000 } as const;
/** Time for the other node to become the standby, and for the router to learn its routes. */
const settleMs = 3000;

export async function measurePublic(): Promise<BenchResult> {
  const lab = await PublicLab.open();
  const { cluster } = lab;
  const services = { web: onLan, api: routed };
  const setHealth = (node: string, health: "pass" | "fail") =>
    Promise.all(Object.keys(services).map((service) => lab.setHealth(node, service, health)));
  try {
    for (const node of ["h1", "h2"])
      for (const [service, addresses] of Object.entries(services))
        await lab.register(node, service, addresses);
    const clients = Object.entries({ arp: onLan[0], ndp: onLan[1], bgp4: routed[0], bgp6: routed[1] }).map(
      ([way, ip]) => {
        const host = way.startsWith("bgp") ? lab.remote : lab.neighbour;
        return { way, stream: host.start([...who, "udp", ip, `${publicPort}`]), own: addressOf(host, ip) };
      },
    );
    const answersOf = (node: string, sinceMs: number) =>
      Promise.all(
        clients.map(({ way, stream, own }) =>
          waitFor(`${node} by ${way}`, () => answeredAtMs(stream.stdout, `${node} ${own}`, sinceMs)),
        ),
      );
    const tookMs = new Map<string, number[]>();
    const failures = {
      critical: () => setHealth("h1", "fail"),
      node_failure: () => cluster.lab.cable(cluster.host("h1"), false),
    };
    const rows = [];
    for (const failure of ["critical", "node_failure"] as const) {
      for (let round = 0; round < rounds; round++) {
        await Promise.all([setHealth("h1", "pass"), setHealth("h2", "fail")]);
        await answersOf("h1", Date.now());
        await setHealth("h2", "pass");
        await sleep(settleMs);
        const startMs = Date.now();
        await failures[failure]();
        const endsMs = await answersOf("h2", startMs);
        for (const [i, { way }] of clients.entries())
          tookMs.set(way, [...(tookMs.get(way) ?? []), (endsMs[i] ?? Number.NaN) - startMs]);
        cluster.lab.cable(cluster.host("h1"), true);
        await cluster.connected();
      }
      // The slowest round counts, because the budget is a promise.
      for (const [way, times] of tookMs)
        rows.push(
          benchRow({
            metric: `${failure}_${way}_max_ms`,
            heddle: [Math.max(...times)],
            peers: {},
            budget: budgetMs[failure],
          }),
        );
      tookMs.clear();
    }
    return { bench: "public", machine: machine(), rows };
  } finally {
    await cluster.dispose();
  }
}

/** Only answers to the client's own address count: a node without an instance forwards packets under its address. */
function answeredAtMs(output: string, answer: string, sinceMs: number): number | undefined {
  const times = output
    .split("\n")
    .flatMap((line) => (line.endsWith(` ${answer}`) ? [Number.parseInt(line, 10)] : []));
  return times.find((atMs) => atMs >= sinceMs);
}
