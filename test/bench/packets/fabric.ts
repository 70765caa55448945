/** Heddle's paths: a fabric of two nodes, with one network per backend and a container of each network on each node. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ApiClient } from "../../../api/index.ts";
import type { Family } from "../../../base/addr/index.ts";
import { CniRuntime } from "../../lab/cni-runtime.ts";
import { ready, waitFor } from "../../lab/command.ts";
import { createNetwork } from "../../lab/docker-fabric.ts";
import type { Engine } from "../../lab/engine.ts";
import { fastPathAttached } from "../../lab/fast-path.ts";
import type { Host } from "../../lab/host.ts";
import {
  type End,
  type EnginePair,
  formSwarm,
  pathBetween,
  runContainer,
  runTask,
  startEngines,
} from "./docker-hosts.ts";
import { type PacketPath, serverPort } from "./driver.ts";
import { type HostPair, openHostPair } from "./host-pair.ts";

/** Backend → the link by which a node reaches the other's containers. */
export const backendLinks = { vxlan: "heddle0", direct: "eth0", bgp: "eth0" } as const;
export type BackendName = keyof typeof backendLinks;

export interface FabricSpec {
  readonly backends: readonly BackendName[];
  readonly family: Family;
  readonly hasFastPath: boolean;
  /** The hosts run Docker with its firewall, and the containers are Docker's. Otherwise CNI attaches them. */
  readonly hasDocker?: boolean;
  /** With Docker: the hosts form a Swarm, and the containers are the tasks of two services. */
  readonly hasSwarm?: boolean;
  /** Policies restrict both containers in both directions. */
  readonly hasPolicy?: boolean;
  /** The client uses a service address. */
  readonly hasService?: boolean;
  /** Further networks, without containers. They are older than the measured ones. */
  readonly idleNetworks?: number;
}

/** Drawn at random, they might overlap those of the measured networks. */
const defaultPools = ["10.99.0.0/18", "fd59::/64"];
const label = { key: "app", value: "measured" };

/** Returns one path per backend. */
export async function openFabric(cleanup: AsyncDisposableStack, spec: FabricSpec): Promise<PacketPath[]> {
  const pair = openHostPair(cleanup);
  const engines = spec.hasDocker ? await startEngines(cleanup, pair) : undefined;
  if (engines && spec.hasSwarm) formSwarm(engines);
  await startNodes(cleanup, pair, engines, spec);
  const [first, second] = pair;
  const create = (name: string, number: number, backend: BackendName) => {
    const pool = spec.family === 4 ? `10.${100 + number}.0.0/16` : `fd60:0:0:${number}::/64`;
    const swarm = spec.hasSwarm ? ["--swarm"] : [];
    first.run(first.heddle("network", "create", name, "--pool", pool, "--backend", backend, ...swarm));
    return pool;
  };
  const { backends, idleNetworks = 0 } = spec;
  for (let number = 0; number < idleNetworks; number++) create(`idle${number}`, number, "vxlan");
  if (backends.includes("bgp")) first.run(first.heddle("bgp", "peer", "add", "mesh", "--mesh"));
  const paths: PacketPath[] = [];
  for (const [index, backend] of backends.entries()) {
    const pool = create(backend, idleNetworks + index, backend);
    if (spec.hasPolicy) applyPolicy(first, backend);
    const start = (side: 0 | 1) => {
      if (!engines) return attach(pair[side], backend);
      return spec.hasSwarm
        ? runTask(engines[0], engines[side], backend)
        : runOnDocker(engines[side], backend, pool);
    };
    const client = await start(0);
    const server = await start(1);
    await waitFor(
      `the routes of ${backend}`,
      () => isRouted(first, server, backend) && isRouted(second, client, backend),
    );
    if (spec.hasPolicy)
      for (const host of pair)
        await waitFor("the policy", () => listTable(host, "heddle_policy").includes(server.address));
    const path = await pathBetween(client, server);
    paths.push(
      spec.hasService ? { ...path, address: await serviceAddress(pair, backend, path.address) } : path,
    );
  }
  // A kernel that cannot load the programs would be measured on the normal path.
  if (spec.hasFastPath) for (const host of pair) await fastPathAttached(host);
  return paths;
}

export async function startNodes(
  cleanup: AsyncDisposableStack,
  pair: HostPair,
  engines: EnginePair | undefined,
  spec: Pick<FabricSpec, "hasFastPath">,
): Promise<void> {
  const grpc = `${pair[0].address}:8502`;
  for (const [index, host] of pair.entries()) {
    const role =
      index === 0 ? ["up", "--default-pool", ...defaultPools, "--grpc", grpc] : ["agent", "--server", grpc];
    const identity = ["--node", host.name];
    const engine = engines?.[index];
    const docker = engine
      ? ["--docker", engine.socketPath, "--docker-plugin-dir", engine.pluginDir]
      : ["--no-docker"];
    const options = ["--insecure", ...docker, "--data-dir", host.dataDir, "--json"];
    const fastPath = spec.hasFastPath ? ["--fast-path"] : [];
    await ready(host.start(host.heddle(...role, ...identity, ...options, ...fastPath)));
    // BIRD outlives the agent.
    cleanup.defer(
      () => void host.tryRun(host.heddle("down", "--purge", "--yes", "--data-dir", host.dataDir)),
    );
    host.run(host.heddle("cni", "install", "--bin-dir", host.binDir, "--conf-dir", host.confDir));
  }
}

export function isRouted(host: Host, { address }: Pick<End, "address">, backend: BackendName): boolean {
  return host.run(["ip", "route", "get", address]).includes(`dev ${backendLinks[backend]} `);
}

function listTable(host: Host, table: string): string {
  return host.run(["nft", "list", "table", "inet", table]);
}

async function runOnDocker(engine: Engine, network: string, pool: string): Promise<End> {
  const options = ["--subnet", pool, "-o", `heddle.network=${network}`];
  await waitFor(`the network ${network}`, () => engine.docker(...createNetwork, ...options, network));
  return runContainer(engine, network, "--label", `${label.key}=${label.value}`);
}

async function attach(host: Host, network: string): Promise<End> {
  const options = { binDirs: [host.binDir], enter: host.enter };
  const { list } = new CniRuntime({ ...options, conf: host.confDir });
  const plugin = { ...list.plugins[0], type: "heddle", network, args: { cni: { labels: [label] } } };
  const runtime = new CniRuntime({ ...options, conf: { ...list, name: network, plugins: [plugin] } });
  const container = host.addContainer(network);
  const { ips = [] } = await waitFor(`the network ${network}`, () => runtime.add(container.attachment));
  return { netns: container.netns, address: ips[0]?.address.split("/")[0] ?? "" };
}

function applyPolicy(host: Host, network: string): void {
  const peers = [{ podSelector: { matchLabels: { [label.key]: label.value } } }];
  const policy = {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: "measured", namespace: network },
    spec: {
      podSelector: {},
      policyTypes: ["Ingress", "Egress"],
      ingress: [{ from: peers }],
      egress: [{ to: peers }],
    },
  };
  const file = join(host.dataDir, "policy.json");
  writeFileSync(file, JSON.stringify(policy));
  host.run(host.heddle("policy", "apply", file));
}

/** Resolves when the client's node translates the address. */
async function serviceAddress(pair: HostPair, name: string, instance: string): Promise<string> {
  const [first, second] = pair;
  const service = { Name: name, Address: instance, Port: serverPort, Meta: { "heddle-virtual": "true" } };
  const api = new ApiClient({ kind: "unix", path: join(second.runDir, "api.sock") });
  await api.send("PUT", "/v1/agent/service/register", JSON.stringify(service));
  await waitFor("the instance", () => listTable(first, "heddle_services").includes(instance));
  const dig = ["dig", "+short", "@127.0.0.1", "-p", "8600", `${name}.virtual.consul`];
  return waitFor("the service address", () => first.run(dig).trim() || undefined);
}
