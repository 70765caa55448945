/** The two fabrics that the soak test runs on, with their processes and the size of their store. */
import { statSync } from "node:fs";
import { join } from "node:path";
import { ApiClient, type ServerList } from "../../api/index.ts";
import { apiSockets } from "../../daemon/index.ts";
import type { Background } from "../lab/command.ts";
import type { LabFabric } from "../lab/fabric.ts";
import type { Host } from "../lab/host.ts";
import { openProduction } from "../lab/production-fabric.ts";
import { type ClusterSpec, TestCluster } from "../lab/test-cluster.ts";

export type SoakedCluster = TestCluster<LabFabric>;
type AgentOptions = NonNullable<ClusterSpec["agent"]>;

export interface SoakedProcess {
  readonly name: string;
  readonly pid: number;
  /** Both are absent for etcd. */
  readonly program?: Background;
  readonly heapBytes?: () => Promise<number>;
}

export interface Soaked {
  readonly cluster: SoakedCluster;
  readonly processes: readonly SoakedProcess[];
  /** Returns the size of the database; with etcd, that of the largest member. */
  storeBytes(): Promise<number>;
}

export function openSoaked(isProduction: boolean, agent: AgentOptions): Promise<Soaked> {
  return isProduction ? threeServers(agent) : oneServer(agent);
}

async function oneServer(agent: AgentOptions): Promise<Soaked> {
  const cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2 }, agent });
  const first = cluster.host("h1");
  const api = new ApiClient({ kind: "unix", path: join(first.runDir, apiSockets.server) });
  const sizeOf = (name: string) => statSync(join(first.dataDir, name), { throwIfNoEntry: false })?.size ?? 0;
  return {
    cluster,
    processes: [heddle("server", cluster.fabric.server, api), ...agentsOf(cluster)],
    storeBytes: async () => sizeOf("store.sqlite") + sizeOf("store.sqlite-wal"),
  };
}

async function threeServers(agent: AgentOptions): Promise<Soaked> {
  const cluster = await openProduction({ agent });
  const { fabric } = cluster;
  for (const host of cluster.hosts) host.token = fabric.adminToken;
  const members = fabric.servers.map((host) => ({
    name: `${host.name} etcd`,
    pid: fabric.etcdPid(host) ?? 0,
  }));
  return {
    cluster,
    processes: [...agentsOf(cluster), ...members],
    async storeBytes() {
      const { servers } = await apiOf(cluster.host("s1")).json<ServerList>("GET", "/v1/heddle/servers");
      return Math.max(...servers.map(({ etcd }) => etcd?.databaseBytes ?? 0));
    },
  };
}

function agentsOf({ hosts, fabric }: SoakedCluster): readonly SoakedProcess[] {
  return hosts.map((host) => heddle(host.name, fabric.agent(host), apiOf(host)));
}

function heddle(name: string, program: Background, api: ApiClient): SoakedProcess {
  async function heapBytes() {
    const { body } = await api.send("GET", "/v1/agent/metrics?format=prometheus");
    return Number(/^heddle_runtime_heap_bytes (.*)/m.exec(body.toString())?.[1]);
  }
  return { name, pid: program.pid, program, heapBytes };
}

export function apiOf({ runDir, token }: Host): ApiClient {
  return new ApiClient({ kind: "unix", path: join(runDir, apiSockets.agent) }, token ? { token } : {});
}
