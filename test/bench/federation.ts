/**
 * Linked datacenters behind NAT, without added delay. Reads of dc2 alternate with the same reads of dc1, on one
 * connection. Each time runs from the start of an action until DNS in dc1, queried every millisecond, has the new address.
 */
import { join } from "node:path";
import { Clouds } from "../lab/clouds.ts";
import { waitFor } from "../lab/command.ts";
import { Datacenter, dig } from "../lab/datacenters.ts";
import type { LoadResult, LoadSpec } from "./http-load.ts";
import { type BenchResult, type BenchRow, benchRow, machine } from "./result.ts";

const rounds = 5;
const instances = 10;
const failoverBudgetMs = 3000;

type Three = Awaited<ReturnType<typeof Datacenter.three>>;

export async function measureFederation(): Promise<BenchResult> {
  const clouds = new Clouds();
  try {
    const all = await Datacenter.three(clouds);
    const [dc1, ...others] = all;
    for (const other of others) {
      other.heddle("export", "add", "*");
      dc1.link(other);
    }
    return {
      bench: "federation",
      machine: machine(),
      rows: [...(await reads(all)), ...(await failovers(clouds, all))],
    };
  } finally {
    await clouds.dispose();
  }
}

async function reads([dc1, dc2]: Three): Promise<BenchRow[]> {
  for (const dc of [dc1, dc2])
    for (let at = 1; at <= instances; at++) await dc.register("api", `10.9.0.${at}`, { ID: `api${at}` });
  const latencyMs = (query: string) => {
    const spec: LoadSpec = {
      port: 8500,
      connections: 1,
      seconds: 0.7,
      method: "GET",
      path: `/v1/health/service/api?${query}`,
      keys: 1,
    };
    const { p50Ms, failures }: LoadResult = JSON.parse(
      dc1.edge.run([process.execPath, join(import.meta.dirname, "http-load.ts"), JSON.stringify(spec)]),
    );
    if (failures > 0) throw new Error(`${failures} requests for ${spec.path} failed`);
    return p50Ms;
  };
  return Object.entries({ remote_query_ms: "passing", remote_consistent_query_ms: "consistent" }).map(
    ([metric, mode]) => {
      const pairs = Array.from(
        { length: rounds },
        () => [latencyMs(`dc=dc2&${mode}`), latencyMs(`dc=dc1&${mode}`)] as const,
      );
      return benchRow({
        metric,
        heddle: pairs.map(([remote]) => remote),
        peers: { local: pairs.map(([, local]) => local) },
      });
    },
  );
}

async function failovers(clouds: Clouds, [dc1, dc2, dc3]: Three): Promise<BenchRow[]> {
  const change: number[] = [];
  const failover: number[] = [];
  const partition: number[] = [];
  for (let round = 0; round < rounds; round++) {
    const service = `web${round}`;
    const plain = `${service}.service.consul`;
    const remote = `${service}.service.dc2.consul`;
    await dc1.register(service, "10.1.0.1", { Meta: { "heddle-failover": "dc2,dc3" } });
    await dc3.register(service, "10.3.0.1");
    change.push(await timeUntil(dc1, remote, "10.2.0.1", () => dc2.register(service, "10.2.0.1")));
    failover.push(await timeUntil(dc1, plain, "10.2.0.1", () => dc1.deregister(service)));
    partition.push(await timeUntil(dc1, plain, "10.3.0.1", async () => clouds.cut(dc2.cloud, dc1.cloud)));
    clouds.heal();
    await waitFor(
      "the link to work",
      async () => (await dig(dc1.edge, remote)).asOfMs === undefined || undefined,
    );
  }
  return [
    benchRow({ metric: "remote_change_ms", heddle: change, peers: {} }),
    benchRow({ metric: "failover_ms", heddle: failover, peers: {}, budget: failoverBudgetMs }),
    benchRow({
      metric: "failover_after_partition_ms",
      heddle: partition,
      peers: {},
      budget: failoverBudgetMs,
    }),
  ];
}

async function timeUntil(
  { edge }: Datacenter,
  name: string,
  address: string,
  act: () => Promise<void>,
): Promise<number> {
  const script = join(import.meta.dirname, "../lab/name-watch.ts");
  const watch = edge.start(["sh", "-c", 'echo "$0" | "$@"', `${name} ${address}`, process.execPath, script]);
  await waitFor("the watch to start", () => watch.stdout.includes("\n") || undefined);
  const startMs = performance.timeOrigin + performance.now();
  await act();
  const seen = await waitFor("the watch to end", () => /\n(.+)\n/.exec(watch.stdout)?.[1]);
  if (seen === "never") throw new Error(`${name} never had the address ${address}`);
  return Number(seen) - startMs;
}
