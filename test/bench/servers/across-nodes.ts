/**
 * Times that span two nodes. Runs on the second one, and asks both agents at their Unix sockets:
 *
 *   node test/bench/servers/across-nodes.ts '{"work": "lock", …}'      prints one JSON object
 */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { startNameWatcher } from "../name-watcher.ts";
import { quantile } from "../result.ts";

export interface AcrossSpec {
  readonly work: keyof typeof works;
  readonly sockets: readonly [first: string, second: string];
  readonly token: string;
  readonly times: number;
}

/** Time in which a blocking query, or the first query for a name, reaches a server. */
const settleMs = 30;
const nowMs = () => performance.timeOrigin + performance.now();

/** Keeps its connections, as Consul's clients do. */
function agentAt(socketPath: string, token: string) {
  return async (method: string, path: string, body?: object) => {
    const sent = request({ socketPath, method, path: `/v1/${path}`, headers: { "X-Consul-Token": token } });
    const [response] = (await once(sent.end(body && JSON.stringify(body)), "response")) as [IncomingMessage];
    const answer = await text(response);
    if (response.statusCode !== 200) throw new Error(`${method} ${path}: ${response.statusCode} ${answer}`);
    return {
      value: answer === "" ? undefined : JSON.parse(answer),
      index: response.headers["x-consul-index"],
    };
  };
}

const works = {
  /** From the release until the contender on the other node holds the lock. It waits as `consul lock` does. */
  async lock({ sockets: [first, second], token, times }: AcrossSpec): Promise<number[]> {
    const key = `kv/bench/lock-${randomUUID()}`;
    const contender = async (socket: string) => {
      const ask = agentAt(socket, token);
      const { ID } = (await ask("PUT", "session/create", {})).value;
      const change = async (verb: string) => {
        if ((await ask("PUT", `${key}?${verb}=${ID}`)).value !== true) throw new Error(`${verb} has failed`);
      };
      return { ask, change, end: () => ask("PUT", `session/destroy/${ID}`) };
    };
    let [holder, waiter] = await Promise.all([contender(first), contender(second)]);
    await holder.change("acquire");
    const tookMs: number[] = [];
    while (tookMs.length < times) {
      const { index } = await waiter.ask("GET", key);
      const taken = waiter.ask("GET", `${key}?index=${index}`).then(() => waiter.change("acquire"));
      await sleep(settleMs);
      const startMs = nowMs();
      const [takenMs] = await Promise.all([taken.then(nowMs), holder.change("release")]);
      tookMs.push(takenMs - startMs);
      [holder, waiter] = [waiter, holder];
    }
    await Promise.all([holder.end(), waiter.end()]);
    return tookMs;
  },

  /** From the registration on the first node until this node's DNS has the address. */
  async register({ sockets: [first], token, times }: AcrossSpec): Promise<number[]> {
    const ask = agentAt(first, token);
    const watcher = startNameWatcher();
    const tookMs: number[] = [];
    try {
      while (tookMs.length < times) {
        const service = { Name: `fresh-${randomUUID()}`, Address: "192.0.2.1", Port: 80 };
        await watcher.begin(`${service.Name}.service.consul`, service.Address);
        await sleep(settleMs);
        const startMs = nowMs();
        const [seenMs] = await Promise.all([watcher.seenMs(), ask("PUT", "agent/service/register", service)]);
        tookMs.push(seenMs - startMs);
        await ask("PUT", `agent/service/deregister/${service.Name}`);
      }
    } finally {
      await watcher.stop();
    }
    return tookMs;
  },
};

if (import.meta.main) {
  const spec = JSON.parse(process.argv[2] ?? "") as AcrossSpec;
  const tookMs = await works[spec.work](spec);
  process.stdout.write(
    JSON.stringify({ requests: tookMs.length, p50Ms: quantile(tookMs, 0.5), p99Ms: quantile(tookMs, 0.99) }),
  );
}
