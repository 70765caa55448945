/**
 * Measures the memory of a server, of an agent that has joined it over TLS, of `heddle up` and of Consul. All run at once, with
 * their default options. Private memory is RssAnon; RSS adds the pages of Node's program, which all processes of a host share.
 *
 * An idle agent grows and shrinks (docs/internals/invariants.md#start-and-memory), so `idle` is the median and `idle_peak` the
 * maximum of one sample per second, from `settleSeconds` after the start until `idleSeconds`.
 * `used` is one sample right after light use, before
 * the process has returned its garbage.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { CniRuntime } from "../lab/cni-runtime.ts";
import { Background, ready } from "../lab/command.ts";
import { Fabric } from "../lab/fabric.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { consulCommand, consulProgram, consulReady } from "./consul-agent.ts";
import { memoryOf } from "./fanout/processes.ts";
import type { RowSpec } from "./result.ts";

const settleSeconds = 10;
const consulPorts = { http: 25_500, dns: 25_600 };
const privateBudgetsMiB = { agent: 45, up: 55 } as const;
/** A little more than the processes take with the bundle, so that growth is seen. */
const rssBudgetsMiB = { server: 120, agent: 150 } as const;

type Samples = ReturnType<typeof memoryOf>[];

export async function measureIdleMemory(idleSeconds: number): Promise<readonly RowSpec[]> {
  const lab = new Lab();
  const consul = consulProgram && new Background(consulCommand(consulProgram, lab.directory, consulPorts));
  try {
    const hosts = { server: lab.addHost("s", 1), agent: lab.addHost("a", 1), up: lab.addHost("u", 1) };
    const fabric = new Fabric(hosts.server);
    const server = await fabric.startServer();
    const agent = await fabric.startAgent(hosts.agent);
    const up = hosts.up.start(hosts.up.heddle("up", "--data-dir", hosts.up.dataDir, "--json"));
    await ready(up);
    if (consul) await consulReady(consulPorts.http);

    const processes = { server, agent, up, ...(consul && { consul }) };
    const idle: Record<keyof typeof processes, Samples> = { server: [], agent: [], up: [], consul: [] };
    for (let second = 1; second <= Math.max(idleSeconds, settleSeconds); second++) {
      await sleep(1000);
      if (second < settleSeconds) continue;
      for (const [name, { pid }] of Object.entries(processes))
        idle[name as keyof typeof processes].push(memoryOf(pid));
    }
    const privateOf = (samples: Samples) => samples.map(({ privateMiB }) => privateMiB);
    const beside = consul
      ? { peers: { consul: privateOf(idle.consul) } }
      : { peers: {}, leftOut: { consul: "HEDDLE_BENCH_CONSUL is not set" } };
    const rows: RowSpec[] = [];
    for (const name of ["agent", "up"] as const) {
      const heddle = privateOf(idle[name]);
      await useLightly(hosts[name]);
      rows.push(
        { metric: `${name}_idle_private_mib`, heddle, peers: {}, budget: privateBudgetsMiB[name] },
        { metric: `${name}_idle_beside_consul_private_mib`, heddle, ...beside },
        { metric: `${name}_idle_peak_private_mib`, heddle: [Math.max(...heddle)], peers: {} },
        { metric: `${name}_used_private_mib`, heddle: [memoryOf(processes[name].pid).privateMiB], peers: {} },
      );
    }
    rows.push({ metric: "server_idle_private_mib", heddle: privateOf(idle.server), ...beside });
    for (const name of ["server", "agent"] as const) {
      const heddle = idle[name].map(({ rssMiB }) => rssMiB);
      rows.push({ metric: `${name}_idle_rss_mib`, heddle, peers: {}, budget: rssBudgetsMiB[name] });
    }
    return rows;
  } finally {
    if (consul) await consul.stop();
    await lab.dispose();
  }
}

/** Attaches a container, sends a DNS query and reads the status. */
async function useLightly(host: Host): Promise<void> {
  const { binDir, confDir, enter } = host;
  host.run(host.heddle("cni", "install", "--bin-dir", binDir, "--conf-dir", confDir));
  await new CniRuntime({ binDirs: [binDir], conf: confDir, enter }).add(host.addContainer("c").attachment);
  host.run(["dig", "@127.0.0.1", "-p", "8600", "web.service.consul"]);
  // Its exit status also reports problems of this machine.
  host.tryRun(host.heddle("status"));
}
