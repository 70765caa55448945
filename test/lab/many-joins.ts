/**
 * `many-joins.ts DIRECTORY TOKEN COUNT SERVER…`: asks for many certificates at once, as that many `heddle join` would,
 * at the servers in turn. Prints the time and the causes of the retries as JSON. A refusal ends it with an error.
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { systemClock } from "../../base/clock/index.ts";
import { JoinRetry } from "../../cli/setup/join-retry.ts";
import { AgentTrust } from "../../control/index.ts";

const [root = "", token = "", count = "0", ...servers] = process.argv.slice(2);
const clock = { monotonicMs: () => performance.now(), sleep: (ms: number) => sleep(ms) };
const retries: string[] = [];

async function joinAs(node: string, server: string): Promise<void> {
  const trust = await AgentTrust.open({
    node,
    token,
    directory: join(root, node),
    servers,
    clock: systemClock,
  });
  await new JoinRetry(120_000, clock, (line) => retries.push(line)).run(() => trust.credentials(server));
  await trust.close();
}

const startMs = performance.now();
await Promise.all(
  Array.from({ length: Number(count) }, (_, at) => joinAs(`many-${at}`, servers[at % servers.length] ?? "")),
);
process.stdout.write(`${JSON.stringify({ ms: Math.round(performance.now() - startMs), retries })}\n`);
