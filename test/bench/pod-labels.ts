/**
 * The time from a request that changes a label at a real API server until packets follow it, with 1,000 pods and 200
 * policies on two nodes. A pod on one node opens a new connection each millisecond to a pod on the other.
 */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Datagrams } from "../lab/datagrams.ts";
import { type Attached, PodFabric } from "../lab/pod-fabric.ts";
import { type BenchResult, benchRow, machine } from "./result.ts";

const budgetMs = 100;
const apps = 10;
const replicas = 5;
const port = 5432;
const warmUps = 2;
const startsAtOnce = 4;
/** A change that takes longer fails the run. */
const changeMaxMs = 30_000;
/** A connection that is lost for so long counts as refused. */
const silenceMs = 250;

interface Change {
  readonly name: string;
  readonly client: Attached;
  readonly path: string;
  readonly opening: object;
  readonly closing: object;
}

/** Each namespace has 50 pods and 10 policies. At least two are needed. */
export async function measurePodLabels(rounds: number, namespaces: number): Promise<BenchResult> {
  const pods = new PodFabric();
  const datagrams = new Datagrams();
  try {
    await pods.start();
    const started = await populate(pods, namespaces);
    const pod = (name: string) => started.get(name) as Attached;
    const target = pod("ns0/a1-0");
    datagrams.listen(target.container, port);
    // Apps 1 and 5 begin on the same node, so replicas 0 and 1 are on different ones.
    const changes: readonly Change[] = [
      {
        name: "pod",
        client: pod("ns0/a5-1"),
        path: "ns0/pods/a5-1",
        opening: { app: "a0" },
        closing: { app: "a5" },
      },
      {
        name: "namespace",
        client: pod("ns1/a5-1"),
        path: "ns1",
        opening: { role: "monitor" },
        closing: { role: null },
      },
    ];
    const tookMs = new Map<string, number[]>();
    const cpuMs: number[] = [];
    const prober = new Prober(datagrams, target);
    for (let round = -warmUps; round < rounds; round++)
      for (const change of changes)
        for (const effect of ["opening", "closing"] as const) {
          const metadata = { labels: change[effect] };
          const request = () => pods.request("PATCH", `/api/v1/namespaces/${change.path}`, { metadata });
          const startCpuMs = cpuMsOf(pods);
          const ms = await prober.timeOf(request, change.client, effect);
          const key = `${change.name}_label_${effect}`;
          if (round < 0) continue;
          tookMs.set(key, [...(tookMs.get(key) ?? []), ms]);
          cpuMs.push(cpuMsOf(pods) - startCpuMs);
        }
    const rows = [...tookMs].flatMap(([key, values]) => {
      const p90 = values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) * 0.9)] ?? Number.NaN;
      return [
        benchRow({ metric: `${key}_p50_ms`, heddle: values, peers: {}, budget: budgetMs }),
        benchRow({ metric: `${key}_p90_ms`, heddle: [p90], peers: {}, budget: budgetMs }),
      ];
    });
    return {
      bench: "pod-labels",
      machine: machine(),
      rows: [...rows, benchRow({ metric: "change_cpu_ms", heddle: cpuMs, peers: {} })],
    };
  } finally {
    datagrams.close();
    await pods.dispose();
  }
}

/** Returns the CPU time of the main threads of the server and both agents. */
function cpuMsOf({ fabric, h1, h2 }: PodFabric): number {
  return [fabric.server, fabric.agent(h1), fabric.agent(h2)]
    .map(({ pid }) => Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, "utf8"), 10) / 1e6)
    .reduce((sum, each) => sum + each);
}

/** Each app admits the previous one and all monitoring namespaces, and may call the port `api` of every pod. */
async function populate(pods: PodFabric, namespaces: number): Promise<ReadonlyMap<string, Attached>> {
  const started = new Map<string, Attached>();
  const starts: (() => Promise<unknown>)[] = [];
  const ports = [{ protocol: "UDP", port: "api" }];
  const selector = (app: number) => ({ matchLabels: { app: `a${(app + apps) % apps}` } });
  for (let i = 0; i < namespaces * apps; i++) {
    const namespace = `ns${Math.floor(i / apps)}`;
    const app = i % apps;
    if (app === 0) await pods.request("POST", "/api/v1/namespaces", { metadata: { name: namespace } });
    const from = [
      { podSelector: selector(app - 1) },
      { namespaceSelector: { matchLabels: { role: "monitor" } } },
    ];
    const egress = [{ to: [{ namespaceSelector: {} }], ports }];
    await pods.createPolicy(namespace, `a${app}`, {
      podSelector: selector(app),
      ingress: [{ from, ports }],
      egress,
    });
    for (let replica = 0; replica < replicas; replica++) {
      const spec = { namespace, name: `a${app}-${replica}`, labels: selector(app).matchLabels, port };
      const host = (i + replica) % 2 === 0 ? pods.h1 : pods.h2;
      starts.push(async () => started.set(`${namespace}/${spec.name}`, await pods.startPod(host, spec)));
    }
  }
  const queue = starts.values();
  await Promise.all(
    Array.from({ length: startsAtOnce }, async () => {
      for (const start of queue) await start();
    }),
  );
  return started;
}

class Prober {
  readonly #datagrams: Datagrams;
  readonly #to: string;
  #count = 0;

  constructor(datagrams: Datagrams, { addresses: [to = ""] }: Attached) {
    this.#datagrams = datagrams;
    this.#to = to;
  }

  /** Returns the time until the first connection that arrives, or until the first after the last that does. */
  async timeOf(
    request: () => Promise<unknown>,
    { container }: Attached,
    effect: "opening" | "closing",
  ): Promise<number> {
    const sent: { readonly atMs: number; readonly sender: ReturnType<Datagrams["sender"]> }[] = [];
    const startMs = performance.now();
    const requested = request();
    try {
      for (let atMs = 0; atMs < changeMaxMs; atMs = performance.now() - startMs) {
        // Tracked flows must have ended before a port is used again.
        const sourcePort = 1024 + (this.#count++ % 64_000);
        const sender = this.#datagrams.sender({ from: container, to: this.#to, port, sourcePort });
        sender.send();
        sent.push({ atMs, sender });
        await sleep(1);
        const last = sent.findLastIndex((each) => each.sender.arrival());
        const first = effect === "opening" ? sent.find((each) => each.sender.arrival()) : sent[last + 1];
        if (first && (effect === "opening" || (last >= 0 && atMs - first.atMs >= silenceMs)))
          return first.atMs;
      }
      throw new Error(`the ${effect} label had no effect in ${changeMaxMs} ms`);
    } finally {
      for (const { sender } of sent) sender[Symbol.dispose]();
      await requested;
      await sleep(silenceMs);
    }
  }
}
