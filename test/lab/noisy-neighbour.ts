/**
 * A container that takes all it can of its node: more blocking queries than an agent forwards, a steady stream of writes
 * and events, and lookups of names that do not exist. Prints `flooding` when all of this runs, and ends by itself.
 *
 *   node noisy-neighbour.ts ORIGIN TENANT SECONDS     with the tenant's token in HEDDLE_TOKEN
 */
import { Resolver } from "node:dns/promises";
import { setTimeout as sleep } from "node:timers/promises";

const [origin = "", tenant = "", seconds = "0"] = process.argv.slice(2);
const watchers = 1100;
const watchersAtOnce = 50;
const pauseMs = 50;
const headers = { "X-Consul-Token": process.env["HEDDLE_TOKEN"] ?? "" };
const send = (method: string, target: string) =>
  fetch(origin + target, { method, headers })
    .then((response) => response.text())
    .catch(() => undefined);
/** An index that is ahead of the store waits only for seconds, so a query that was not refused takes its place again. */
async function watch(target: string): Promise<void> {
  while ((await send("GET", target)) === "");
}
const resolver = new Resolver({ timeout: 500, tries: 1 });
resolver.setServers(["169.254.1.1"]);

setTimeout(() => process.exit(), Number(seconds) * 1000);
for (let n = 0; n < watchers; n++) {
  void watch(`/v1/kv/${tenant}/watched/${n}?index=999999999&wait=${seconds}s`);
  if (n % watchersAtOnce === 0) await send("GET", "/v1/status/leader");
}
process.stdout.write("flooding\n");
for (let n = 0; ; n++) {
  for (const domain of ["service.consul", "example.org"])
    for (let i = 0; i < 5; i++) resolver.resolve4(`n${n}-${i}.${domain}`).catch(() => undefined);
  await Promise.all([
    send("PUT", `/v1/kv/${tenant}/noise/${n}`),
    send("PUT", `/v1/event/fire/${tenant}-noise`),
    sleep(pauseMs),
  ]);
}
