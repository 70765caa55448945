/**
 * `npm run bench -- NAME [--json]`: measures Heddle beside its peers, in alternation, in a sandbox. Ends with
 * status 0 when it measured, whether a budget was met or not; with --json the last line is one object.
 */
import { delimiter } from "node:path";
import { parseArgs } from "node:util";
import { bundle } from "../../cli/bundle/build.ts";
import { installFor } from "../../packaging/setup/packages.ts";
import { fillCache } from "../lab/cache.ts";
import { compiledEtcd } from "../lab/compiled-etcd.ts";
import { containerDebian } from "../lab/debian-root.ts";
import { hdfsJars, jobSystem } from "../lab/job-packages.ts";
import { condaPrograms } from "../lab/programs.ts";
import { projectRoot } from "../rules/source-files.ts";
import { insideSandbox, runInSandbox } from "../world.ts";
import type { OwnOptions } from "./options.ts";
import type { BenchResult } from "./result.ts";

interface Bench {
  readonly title: string;
  /** Option → what its value looks like. */
  readonly options?: Readonly<Record<string, string>>;
  readonly measure: (options: OwnOptions) => Promise<BenchResult>;
}

const benches: Readonly<Record<string, Bench>> = {
  start: {
    title: "a bare process until ready, and idle",
    options: { rounds: "5", "idle-seconds": "15" },
    measure: async ({ rounds, "idle-seconds": idle }) =>
      (await import("./start.ts")).measureStart({
        ...(rounds !== undefined && { rounds: Number(rounds) }),
        ...(idle !== undefined && { idleSeconds: Number(idle) }),
      }),
  },
  restart: {
    title: "the longest wait of a DNS query while a packaged unit restarts",
    options: { rounds: "5" },
    measure: async ({ rounds = "5" }) => (await import("./restart.ts")).measureRestart(Number(rounds)),
  },
  cni: {
    title: "CNI ADD and DEL, whole processes; and the CPU time of an ADD on a host of ten times the size",
    options: { parts: "times,containers,ports,peers" },
    measure: async (options) => (await import("./cni.ts")).measureCni(options),
  },
  docker: {
    title: "Docker: connecting a container, and whole starts and stops",
    options: { parts: "times,growth", rounds: "200" },
    measure: async (options) => (await import("./docker.ts")).measureDocker(options),
  },
  path: {
    title: "TCP between containers of two hosts, per path",
    options: { paths: "direct,vxlan", rounds: "41" },
    measure: async (options) => (await import("./path.ts")).measurePath(options),
  },
  gateway: {
    title: "a stream through the gateway of a route, beside VXLAN and masquerading by hand",
    measure: async () => (await import("./gateway.ts")).measureGateway(),
  },
  peers: {
    title: "a WireGuard peer beside the same tunnel by hand, and 1,000 peers of one gateway",
    measure: async () => (await import("./peers.ts")).measurePeers(),
  },
  packets: {
    title:
      "work per CPU second between containers, beside Swarm's overlay, bare hosts and a path like flannel's",
    options: {
      paths: "vxlan,direct,bgp",
      cases: "docker,swarm_services,docker_policy,plain,policy,networks,flows,ipv6",
      "fast-path": "on,off",
      rounds: "121",
    },
    measure: async (options) => (await import("./packets.ts")).measurePackets(options),
  },
  jobs: {
    title: "MPI, HDFS and Redis between two hosts, beside Swarm's overlay and the hosts' network",
    options: {
      jobs: "mpi,hdfs,redis",
      peers: "swarm,hosts|none",
      backend: "auto|vxlan",
      rounds: "12",
      "profile-dir": "DIR",
    },
    measure: async (options) => (await import("./jobs.ts")).measureJobs(options),
  },
  routes: {
    title: "rows of 10,000 remote nodes, and repair of drift",
    measure: async () => (await import("./routes.ts")).measureRoutes(),
  },
  dns: {
    title: "DNS over UDP, one server core",
    options: { names: "1000,100000", types: "A,SRV", load: "each", seconds: "1" },
    measure: async (options) => {
      const { measureDns, parseDnsBenchOptions } = await import("./dns.ts");
      return measureDns(parseDnsBenchOptions(options));
    },
  },
  kv: {
    title: "keys over HTTP: GET and durable PUT",
    options: { store: "etcd" },
    measure: async ({ store }) => {
      if (store === undefined) return (await import("./kv.ts")).measureKv();
      if (store !== "etcd") throw new Error(`--store ${store}: only etcd is measured`);
      return (await import("./kv-over-etcd.ts")).measureKvOverEtcd();
    },
  },
  servers: {
    title: "three servers with TLS and ACLs, and the client at an agent",
    options: {
      part: "idle,get_1,get_16,consistent_1,consistent_16,stale_get_16,health_1,health_16,put_1,put_16,lock,register,wake_1000,slow_disk_put_1,slow_disk_put_16",
      rounds: "3",
    },
    measure: async (options) => (await import("./servers.ts")).measureServers(options),
  },
  size: {
    title: "an idle node among 5, 20 and 40 agents, beside 20 dead nodes, and calculated for 300",
    options: {
      sizes: "5,20,40",
      backends: "vxlan,wireguard",
      dead: "20",
      seconds: "60",
      "settle-seconds": "90",
    },
    measure: async (options) => (await import("./size.ts")).measureSize(options),
  },
  tenants: {
    title: "an idle agent and cached DNS answers among 200 tenants, beside as many plain networks",
    options: { count: "200" },
    measure: async ({ count = "200" }) => (await import("./tenants.ts")).measureTenants(Number(count)),
  },
  distance: {
    title: "requests in round trips, with three servers at three sites and the client at a fourth",
    options: { "round-trip-ms": "200", rounds: "7" },
    measure: async (options) => (await import("./distance.ts")).measureDistance(options),
  },
  "consul-move": {
    title: "a Consul site moves to Heddle and back: the import, and how long requests wait",
    options: { keys: "1000,100000", servers: "3", rounds: "3" },
    measure: async (options) => (await import("./consul-move.ts")).measureConsulMove(options),
  },
  watch: {
    title: "watching keys: wakes, and what waiting weighs",
    measure: async () => (await import("./watch.ts")).measureWatch(),
  },
  scale: {
    title: "one change for 1,000 clients, and growth to ten times the size",
    options: {
      part: "wake,agent,keys,services,waiters,lock,tokens,filter,sets,restart,checks,render,page,containers,networks",
    },
    measure: async ({ part }) => (await import("./scale.ts")).measureScale(part),
  },
  growth: {
    title: "the CPU time of one operation of each feature, at a usual size and at ten times that",
    options: {
      parts:
        "checks,http_checks,aliases,tenant_checks,addresses,instances,catalog,tokens,sessions,queries,tenants,peers,containers,federation,kubernetes,wireguard,bgp",
      "profile-dir": "DIR",
    },
    measure: async (options) => (await import("./growth.ts")).measureGrowth(options),
  },
  register: {
    title: "registration on one node until DNS of another answers",
    measure: async () => (await import("./register.ts")).measureRegister(),
  },
  policy: {
    title: "1,000 network policies over 1,000 endpoints, whole and one change",
    measure: async () => (await import("./policy.ts")).measurePolicy(),
  },
  "egress-names": {
    title: "an uncached DNS answer for a container with a policy by name, beside one without",
    options: { rounds: "10" },
    measure: async ({ rounds = "10" }) =>
      (await import("./egress-names.ts")).measureEgressNames(Number(rounds)),
  },
  "pod-labels": {
    title:
      "a label's change in Kubernetes until packets on another node follow it, with 1,000 pods and 200 policies",
    options: { rounds: "21", namespaces: "20" },
    measure: async ({ rounds = "21", namespaces = "20" }) =>
      (await import("./pod-labels.ts")).measurePodLabels(Number(rounds), Number(namespaces)),
  },
  services: {
    title: "a health change on one node until a service address follows it on another",
    measure: async () => (await import("./services.ts")).measureServices(),
  },
  public: {
    title: "failover of a public address for outside clients, by ARP and by BGP",
    measure: async () => (await import("./public.ts")).measurePublic(),
  },
  flows: {
    title: "a search for stale flows among 100 and 100,000 tracked ones",
    measure: async () => (await import("./flows.ts")).measureFlows(),
  },
  status: {
    title: "the status of a fabric of 1,000 and 10,000 nodes",
    measure: async () => (await import("./status.ts")).measureStatus(),
  },
  federation: {
    title: "reads of a linked datacenter beside local ones, and failover",
    measure: async () => (await import("./federation.ts")).measureFederation(),
  },
  fanout: {
    title: "agents of one server, and all of them at once after its restart",
    options: {
      agents: "10000",
      instances: "100000",
      registrations: "30",
      transport: "plain|tls",
      "profile-dir": "DIR",
    },
    measure: async (options) => {
      const { measureFanout, parseFanoutOptions } = await import("./fanout.ts");
      return measureFanout(parseFanoutOptions(options));
    },
  },
};

async function main(): Promise<number> {
  const [name = "", ...args] = process.argv.slice(2);
  const bench = Object.hasOwn(benches, name) ? benches[name] : undefined;
  if (!bench) return usage();
  const own = Object.keys(bench.options ?? {}).map((option) => [option, { type: "string" }] as const);
  const { values } = parseArgs({ args, options: { json: { type: "boolean" }, ...Object.fromEntries(own) } });
  if (!insideSandbox()) {
    installFor("bench");
    if (name === "pod-labels") await fillCache(condaPrograms());
    if (name === "consul-move") {
      await fillCache([...condaPrograms(), compiledEtcd]);
      process.env["PATH"] = compiledEtcd.path + delimiter + process.env["PATH"];
    }
    if (name === "restart") await fillCache([containerDebian]);
    if (name === "jobs") await fillCache([jobSystem, hdfsJars]);
    await bundle(projectRoot);
    return runInSandbox([process.execPath, import.meta.filename, ...process.argv.slice(2)]);
  }
  const { json = false, ...options } = values as OwnOptions & { readonly json?: boolean };
  const result = await bench.measure(options);
  process.stdout.write(`${bench.title}\n${report(result)}\n`);
  if (json) process.stdout.write(`${JSON.stringify(result)}\n`);
  return 0;
}

function usage(): number {
  const names = Object.entries(benches).map(([name, { title, options = {} }]) =>
    [
      `  ${name.padEnd(12)} ${title}`,
      ...Object.entries(options).map(([key, value]) => `--${key} ${value}`),
    ].join(" "),
  );
  process.stderr.write(`usage: npm run bench -- NAME [--json]\n${names.join("\n")}\n`);
  return 2;
}

function report({ rows }: BenchResult): string {
  return rows
    .map((row) => {
      const peers = Object.entries(row.peers).map(
        ([peer, value]) => `${peer} ${value} (${row.ratio[peer]}×)`,
      );
      const budget =
        row.budget === undefined
          ? ""
          : `  budget ${row.bound} ${row.budget}${peers.length > 0 ? "×" : ""}${row.budgetPeer ? ` ${row.budgetPeer}` : ""}: ${row.met ? "met" : "missed"}`;
      const without = Object.entries(row.leftOut ?? {})
        .map(([peer, reason]) => `  without ${peer}: ${reason}`)
        .join("");
      return `  ${row.metric.padEnd(42)} heddle ${row.heddle}  ${peers.join("  ")}${budget}${without}`;
    })
    .join("\n");
}

try {
  process.exitCode = await main();
} catch (error) {
  process.stderr.write(`${error instanceof Error ? (error.stack ?? error.message) : String(error)}\n`);
  process.exitCode = 1;
}
