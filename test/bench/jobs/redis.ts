/** GET of a small value by redis-benchmark, without pipelining. Redis is that of this machine. */
import { waitFor } from "../../lab/command.ts";
import type { JobContainer } from "./container.ts";
import type { Job, Work } from "./job.ts";

const key = "measured";
const value = "x".repeat(100);

export const redis: Job = {
  warmUpRounds: 1,
  prepare: () => ["--volume=/usr:/usr:ro"],
  async start(client, server) {
    server.start("redis-server", "--save", "", "--protected-mode", "no");
    await waitFor("Redis", () => client.run("redis-cli", "-e", "-h", "server", "set", key, value));
    return [
      gets(client, "redis_1_client_gets_per_s", { clients: 1, requests: 4_000 }),
      gets(client, "redis_50_clients_gets_per_s", { clients: 50, requests: 20_000 }),
    ];
  },
};

interface Load {
  readonly clients: number;
  readonly requests: number;
}

function gets(client: JobContainer, metric: string, { clients, requests }: Load): Work {
  const script = `redis-cli -h server config resetstat
    redis-benchmark -h server --csv -c ${clients} -n ${requests} get ${key}
    redis-cli -h server info stats`;
  return {
    metric,
    bound: "at least",
    sentBytes: requests * key.length,
    receivedBytes: requests * value.length,
    turn() {
      const output = client.run("sh", "-ec", script);
      const rate = new RegExp(`^"get ${key}","([\\d.]+)"`, "m").exec(output)?.[1];
      const hits = /^keyspace_hits:(\d+)/m.exec(output)?.[1];
      if (rate === undefined || Number(hits) !== requests)
        throw new Error(`redis-benchmark: expected a rate, and ${requests} hits at the server\n${output}`);
      return Number(rate);
    },
  };
}
