/**
 * The cost of the packet path, as work per CPU second: a TCP stream, requests of 64 bytes, and connections. Bare hosts, a
 * peer and Heddle's paths exist at the same time and take turns of a few milliseconds, so other load meets all alike. On
 * hosts with Docker the peer is Swarm's overlay network, and otherwise a path like flannel's. A ratio is the median of the
 * ratios within each round. packets/driver.c has the method.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { chosenNames, chosenRounds, type OwnOptions } from "./options.ts";
import { openSwarm } from "./packets/docker-hosts.ts";
import { compileDriver, type Driver, type Work } from "./packets/driver.ts";
import { type BackendName, backendLinks, type FabricSpec, openFabric } from "./packets/fabric.ts";
import { bareHosts, likeFlannel } from "./packets/peers.ts";
import { type BenchResult, type BenchRow, benchRow, machine, type RowSpec } from "./result.ts";

interface Case extends Omit<FabricSpec, "backends" | "hasFastPath"> {
  readonly works: readonly Work[];
}

const basicWorks = ["stream", "requests", "connections"] as const;
const cases = {
  docker: { family: 4, works: basicWorks, hasDocker: true },
  swarm_services: { family: 4, works: basicWorks, hasDocker: true, hasSwarm: true },
  docker_policy: { family: 4, works: basicWorks, hasDocker: true, hasPolicy: true },
  plain: { family: 4, works: basicWorks },
  policy: { family: 4, works: basicWorks, hasPolicy: true, hasService: true },
  networks: { family: 4, works: basicWorks, idleNetworks: 50 },
  flows: { family: 4, works: ["flows"] },
  ipv6: { family: 6, works: basicWorks },
} as const satisfies Readonly<Record<string, Case>>;
type CaseName = keyof typeof cases;

const units: Readonly<Record<Work, string>> = {
  stream: "gbit",
  requests: "requests",
  connections: "connections",
  flows: "requests",
};
const roundsDefault = 121;
/** A turn of `flows` takes as long as hundreds of the others. */
const roundsPerFlowsRound = 40;

interface Choice {
  readonly backends: readonly BackendName[];
  readonly fastPaths: readonly boolean[];
  readonly rounds: number;
}

export async function measurePackets(options: OwnOptions): Promise<BenchResult> {
  const rounds = chosenRounds(options, roundsDefault);
  const backends = chosenNames(options, "paths", Object.keys(backendLinks) as BackendName[]);
  // A new node has the fast path, so its rows come first.
  const fastPaths = chosenNames(options, "fast-path", ["on", "off"]).map((name) => name === "on");
  const names = chosenNames(options, "cases", Object.keys(cases) as CaseName[]);
  const directory = mkdtempSync(join(tmpdir(), "heddle-bench-packets-"));
  try {
    const driver = compileDriver(directory);
    const rows: BenchRow[] = [];
    for (const name of names)
      rows.push(...(await measureCase(name, driver, { backends, fastPaths, rounds })));
    return { bench: "packets", machine: machine(), rows };
  } finally {
    rmSync(directory, { recursive: true });
  }
}

async function measureCase(name: CaseName, driver: Driver, choice: Choice): Promise<BenchRow[]> {
  await using cleanup = new AsyncDisposableStack();
  const { works, ...spec }: Case = cases[name];
  const { backends, fastPaths, rounds } = choice;
  const peer = spec.hasDocker ? await openSwarm(cleanup) : likeFlannel(cleanup, spec.family);
  const paths = [bareHosts(cleanup, spec.family), peer];
  // A `bgp` network makes its nodes add policy rules, which would slow the other backends.
  const fabrics = [...Map.groupBy(backends, (backend) => backend === "bgp").values()];
  for (const hasFastPath of fastPaths)
    for (const each of fabrics)
      paths.push(...(await openFabric(cleanup, { ...spec, backends: each, hasFastPath })));
  const sides = fastPaths.flatMap((hasFastPath) => backends.map((backend) => ({ backend, hasFastPath })));
  return works.flatMap((work) => {
    const count = work === "flows" ? Math.ceil(rounds / roundsPerFlowsRound) : rounds;
    const [hosts = [], theirs = [], ...ours] = driver(work, count, paths);
    return sides.map(({ backend, hasFastPath }, index) =>
      benchRow({
        metric: `${name}_${backend}${hasFastPath ? "_fast" : ""}_${units[work]}_per_cpu_s`,
        heddle: ours[index] ?? [],
        peers: { hosts, [spec.hasDocker ? "swarm" : "flannel"]: theirs },
        isPaired: true,
        bound: "at least",
        ...budgetOf(name, work, hasFastPath),
      }),
    );
  });
}

const dockerBudgets = { stream: 1.5, requests: 1.4, connections: 0.85 };
const swarmBudgets: Partial<Record<CaseName, Partial<Record<Work, number>>>> = {
  docker: dockerBudgets,
  swarm_services: dockerBudgets,
  docker_policy: { stream: 1.3, requests: 1.3 },
};

/** Flannel has no policies, so the normal path has no budget with them. */
function budgetOf(name: CaseName, work: Work, hasFastPath: boolean): Pick<RowSpec, "budget" | "budgetPeer"> {
  if (name in swarmBudgets) {
    const budget = swarmBudgets[name]?.[work];
    return hasFastPath && budget !== undefined ? { budget, budgetPeer: "swarm" } : {};
  }
  if (work === "connections") return hasFastPath ? { budget: 0.95, budgetPeer: "flannel" } : {};
  if (hasFastPath) return { budget: 0.65, budgetPeer: "hosts" };
  return name === "policy" ? {} : { budget: 1.05, budgetPeer: "flannel" };
}
