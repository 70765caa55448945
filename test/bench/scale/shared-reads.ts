/** The CPU time of reads that multiply: watchers with a token each, and filters on a large catalog. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type BenchRow, benchRow } from "../result.ts";
import { ask, fillCatalog, probed, register, repeat } from "./clients.ts";
import { cpuMsOf, daemonCommand, httpPort, withDaemon, withDirectory, withProcess } from "./daemon.ts";

/** One change of a service with 300 instances reaches 100 watchers, whose tokens have different rules. */
export function measureTokens(): Promise<BenchRow[]> {
  const root = "7d0c2f0e-5b1a-4c53-9a57-0e6f1b2c3d41";
  const changes = 10;
  return withDirectory((directory) => {
    const file = join(directory, "token");
    writeFileSync(file, root);
    const command = daemonCommand(["server", "--acl", "allow", "--acl-initial-token-file", file], directory);
    return withProcess(command, async (pid) => {
      await fillCatalog(0, 300, () => "web");
      const tokens: string[] = [];
      await repeat(100, 4, async (at) => {
        const { text } = await ask("PUT", `/v1/acl/token?token=${root}`, {
          ServiceIdentities: [{ ServiceName: `app-${at}` }],
        });
        tokens.push((JSON.parse(text) as { SecretID: string }).SecretID);
      });
      let port = 10_000;
      const wake = (secrets: readonly string[]) => async () => {
        const { index } = await ask("GET", "/v1/health/service/web");
        const polls = secrets.map((secret) =>
          ask("GET", `/v1/health/service/web?index=${index}&token=${secret}`),
        );
        await Promise.all([...polls, register("node-0", "web", "i0", port++)]);
      };
      const costOf = async (secrets: readonly string[]) =>
        (await cpuMsOf(pid, () => repeat(changes, 1, wake(secrets)))) / changes;
      const one = tokens.map(() => tokens[0] ?? "");
      await costOf(one);
      const peers = { "one token": [await costOf(one)] };
      return [
        benchRow({ metric: "wake_100_tokens_cpu_ms", heddle: [await costOf(tokens)], peers, budget: 1.5 }),
      ];
    });
  });
}

/** Filters 5,000 checks by a comparison, by a pattern, and by 150 comparisons. */
export function measureFilter(): Promise<BenchRow[]> {
  const reads = 20;
  const filters = {
    equal: "ServiceName == s7",
    pattern: 'ServiceName matches "^s(7|8)$"',
    wide: Array.from({ length: 150 }, (_, at) => `ServiceName == t${at}`).join(" or "),
  };
  return withDaemon(["server"], async (pid) => {
    await fillCatalog(0, 5000);
    // The further parameter keeps the answers from being shared.
    const readAll = (filter: string) =>
      repeat(reads, 1, (at) =>
        ask("GET", `/v1/health/state/any?n=${at}&filter=${encodeURIComponent(filter)}`),
      );
    await readAll(`(${filters.pattern})`);
    const rows: BenchRow[] = [];
    for (const [name, filter] of Object.entries(filters)) {
      const heddle = [(await cpuMsOf(pid, () => readAll(filter))) / reads];
      rows.push(benchRow({ metric: `filter_${name}_5000_cpu_ms`, heddle, peers: {} }));
    }
    const { slowestMs } = await probed(httpPort, () => readAll(`(${filters.wide})`));
    return [
      ...rows,
      benchRow({ metric: "filter_slowest_other_ms", heddle: [slowestMs], peers: {}, budget: 100 }),
    ];
  });
}
