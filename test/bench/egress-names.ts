/**
 * The time that a policy by name adds to an uncached DNS answer. Two containers of one node take turns. Each query has a new
 * name with a new address, so each answer for the restricted container costs a transaction in the kernel.
 */

import { waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import { OutsideNames, outsideDns } from "../lab/outside-names.ts";
import { TestCluster } from "../lab/test-cluster.ts";
import { type BenchResult, benchRow, machine, median } from "./result.ts";

const queriesPerRound = 200;
const addedMsMax = 2;
/** Takes the third byte of the addresses, and prints the time of each query. */
const client = `const resolver = new (require("node:dns/promises").Resolver)();
  resolver.setServers(["169.254.1.1"]);
  (async () => {
    for (let last = 0; last <= ${queriesPerRound}; last++) {
      const startMs = performance.now();
      await resolver.resolve4("198-18-" + process.argv[1] + "-" + last + ".bench.example");
      if (last > 0) console.log(performance.now() - startMs);
    }
  })();`;

export async function measureEgressNames(rounds: number): Promise<BenchResult> {
  if (!Number.isInteger(rounds) || rounds < 1 || rounds > 20) throw new Error("--rounds: expected 1 to 20");
  await using cleanup = new AsyncDisposableStack();
  const cluster = await TestCluster.open({
    hosts: { h1: 1 },
    agent: () => ["--no-docker", "--upstream", outsideDns],
  });
  cleanup.defer(() => cluster.dispose());
  const host = cluster.host("h1");
  await OutsideNames.start(cluster.lab, ["synth-domain=bench.example,198.18.0.0/16"]);
  const attach = async (args: string) => {
    const container = cluster.container(host);
    await cluster.cni(host).add({ ...container.attachment, args });
    return { container, roundsMs: [] as number[][] };
  };
  cluster.fabric.applyPolicy("web", {
    podSelector: { matchLabels: { app: "web" } },
    policyTypes: ["Egress"],
    egress: [{ to: [{ domainNames: ["*.bench.example"] }] }],
  });
  const ours = await attach("app=web");
  const plain = await attach("app=other");
  const admitted = () => host.run(["nft", "list", "set", "inet", "heddle_policy", "names4"]);
  await waitFor("the policy", admitted);
  let subnet = 0;
  const ask = (container: Container) =>
    container
      .run([process.execPath, "--eval", client, `${subnet++}`])
      .trim()
      .split("\n")
      .map(Number);
  for (let round = 0; round < rounds; round++)
    for (const side of round % 2 === 0 ? [ours, plain] : [plain, ours])
      side.roundsMs.push(ask(side.container));
  const found = admitted().match(/198\.18\./g)?.length;
  if (found !== rounds * (queriesPerRound + 1))
    throw new Error(`the kernel has only ${found} of the addresses`);
  const rows = Object.entries({ median, p95 }).flatMap(([name, of]) => {
    const heddle = ours.roundsMs.map(of);
    const without = plain.roundsMs.map(of);
    const added = heddle.map((ms, round) => ms - (without[round] ?? Number.NaN));
    return [
      benchRow({ metric: `answer_${name}_ms`, heddle, peers: { "without policy": without } }),
      benchRow({ metric: `added_${name}_ms`, heddle: added, peers: {}, budget: addedMsMax }),
    ];
  });
  return { bench: "egress-names", machine: machine(), rows };
}

function p95(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.ceil(values.length * 0.95) - 1] ?? Number.NaN;
}
