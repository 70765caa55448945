/** How the CPU time of a server grows with its keys, services, waiting clients and contenders for a lock. */
import { type BenchRow, benchRow } from "../result.ts";
import { ask, Crowd, probed, register, repeat } from "./clients.ts";
import { cpuMsOf, growthRow, httpPort, idle, peakMb, resetPeak, withDaemon } from "./daemon.ts";

/** Writes keys of 1 KB, 50 per transaction, and reads them all with `?recurse`. */
export function measureKeys(): Promise<BenchRow[]> {
  const perTxn = 50;
  const Value = Buffer.alloc(1000, "v").toString("base64");
  const txn = (at: number) =>
    Array.from({ length: perTxn }, (_, i) => ({ KV: { Verb: "set", Key: `k/${at}/${i}`, Value } }));
  return withDaemon(["server"], async (pid) => {
    const recurse = { slowestMs: 0, extraMb: 0 };
    const growth = await growthRow("keys", 10_000, async (keys) => {
      await ask("DELETE", "/v1/kv/k/?recurse");
      const writeMs = await cpuMsOf(pid, () =>
        repeat(keys / perTxn, 4, (at) => ask("PUT", "/v1/txn", txn(at))),
      );
      const reader = await Crowd.open(httpPort, 1);
      resetPeak(pid);
      const beforeMb = peakMb(pid);
      const readMs = await cpuMsOf(pid, async () => {
        recurse.slowestMs = (
          await probed(httpPort, () => reader.get("/v1/kv/k/?recurse", keys * Value.length))
        ).slowestMs;
      });
      recurse.extraMb = peakMb(pid) - beforeMb;
      reader.close();
      return writeMs + readMs;
    });
    return [
      growth,
      benchRow({ metric: "recurse_slowest_other_ms", heddle: [recurse.slowestMs], peers: {}, budget: 100 }),
      benchRow({ metric: "recurse_extra_mb", heddle: [recurse.extraMb], peers: {} }),
    ];
  });
}

/** Registers, reads and deregisters services of one node. Lists are read after a change each, so none is cached. */
export function measureServices(): Promise<BenchRow[]> {
  return withDaemon(["server"], async (pid) => {
    let listMs: number[] = [];
    const work = async (services: number) => {
      await repeat(services, 1, (at) => register("big", `s${at}`, `s${at}`));
      await repeat(services, 16, (at) => ask("GET", `/v1/health/service/s${at}`));
      listMs = [];
      await repeat(20, 1, async (at) => {
        await register("big", `renamed-${at}`, "s0");
        const startMs = performance.now();
        await ask("GET", "/v1/catalog/services");
        listMs.push(performance.now() - startMs);
        await ask("GET", "/v1/health/state/any");
      });
      await repeat(services, 1, (at) =>
        ask("PUT", "/v1/catalog/deregister", { Node: "big", ServiceID: `s${at}` }),
      );
    };
    const growth = await growthRow("services", 400, (services) => cpuMsOf(pid, () => work(services)));
    return [growth, benchRow({ metric: "services_4000_list_ms", heddle: listMs, peers: {} })];
  });
}

/** Sends ten changes of a service with 100 instances to blocking queries, and fifty to event streams. */
export function measureWaiters(): Promise<BenchRow[]> {
  const path = "/v1/health/service/web";
  let port = 10_000;
  const change = () => register("node-0", "web", "web-0", port++);
  return withDaemon(["server"], async (pid) => {
    await repeat(100, 16, (at) => register(`node-${at}`, "web", `web-${at}`));
    const polls = async (crowd: Crowd) => {
      await repeat(10, 1, async () => {
        const { index, text } = await ask("GET", path);
        await Promise.all([crowd.get(`${path}?index=${index}`, text.length), change()]);
      });
    };
    const streams = async (crowd: Crowd) => {
      await crowd.get("/v1/heddle/watch/services/web", 1);
      await idle(pid);
      await repeat(50, 1, () => Promise.all([crowd.receive(100), change()]));
    };
    const withCrowd = (work: (crowd: Crowd) => Promise<void>) => async (size: number) => {
      const crowd = await Crowd.open(httpPort, size);
      return cpuMsOf(pid, () => work(crowd)).finally(() => crowd.close());
    };
    return [
      await growthRow("waiters", 300, withCrowd(polls)),
      await growthRow("streams", 300, withCrowd(streams)),
    ];
  });
}

/** Every contender takes and releases one lock once. */
export function measureLock(): Promise<BenchRow[]> {
  return withDaemon(["server"], async (pid) => {
    await register("holder", "app", "app");
    await ask("PUT", "/v1/kv/lock");
    let tookMs = 0;
    const growth = await growthRow("lock", 100, (contenders) =>
      cpuMsOf(pid, async () => {
        const sessions: string[] = [];
        await repeat(contenders, 16, async () => {
          const { text } = await ask("PUT", "/v1/session/create", { Node: "holder", NodeChecks: [] });
          sessions.push((JSON.parse(text) as { ID: string }).ID);
        });
        const startMs = performance.now();
        await Promise.all(sessions.map(contend));
        tookMs = performance.now() - startMs;
        await repeat(contenders, 16, (at) => ask("PUT", `/v1/session/destroy/${sessions[at]}`));
      }),
    );
    return [growth, benchRow({ metric: "lock_1000_ms", heddle: [tookMs], peers: {} })];
  });
}

/** The loop of Consul's clients: watch the key, and try to acquire it whenever it has no session. */
async function contend(session: string): Promise<void> {
  const endMs = performance.now() + 120_000;
  for (let index = "0"; performance.now() < endMs;) {
    const seen = await ask("GET", `/v1/kv/lock?index=${index}`);
    index = seen.index;
    if (seen.text.includes('"Session"')) continue;
    if ((await ask("PUT", `/v1/kv/lock?acquire=${session}`)).text !== "true") continue;
    await ask("PUT", `/v1/kv/lock?release=${session}`);
    return;
  }
  throw new Error(`session ${session} did not get the lock`);
}
