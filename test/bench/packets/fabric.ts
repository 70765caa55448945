/** Heddle's paths: a fabric of two nodes, with one network per backend and a container of each network on each node. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ApiClient } from "../../../api/index.ts";
import type { Family } from "../../../base/addr/index.ts";
import { CniRuntime } from "../../lab/cni-runtime.ts";
import { ready, waitFor } from "../../lab/command.ts";
import { fastPathAttached } from "../../lab/fast-path.ts";
import type { Host } from "../../lab/host.ts";
import { type PacketPath, serverPort } from "./driver.ts";
import { type HostPair, openHostPair } from "./host-pair.ts";

/** Backend → the link by which a node reaches the other's containers. */
export const backendLinks = { vxlan: "heddle0", direct: "eth0", bgp: "eth0" } as const;
export type BackendName = keyof typeof backendLinks;

export interface FabricSpec {
  readonly backends: readonly BackendName[];
  readonly family: Family;
  readonly hasFastPath: boolean;
  /** Policies restrict both containers in both directions, and the client uses a service address. */
  readonly isGuarded?: boolean;
  /** Further networks, without containers. They are older than the measured ones. */
  readonly idleNetworks?: number;
}

/** Drawn at random, they might overlap those of the measured networks. */
const defaultPools = ["10.99.0.0/18", "fd59::/64"];
const label = { key: "app", value: "measured" };

/** Returns one path per backend. */
export async function openFabric(cleanup: AsyncDisposableStack, spec: FabricSpec): Promise<PacketPath[]> {
  const pair = openHostPair(cleanup);
  await startNodes(cleanup, pair, spec);
  const [first] = pair;
  const create = (name: string, number: number, backend: BackendName) => {
    const pool = spec.family === 4 ? `10.${100 + number}.0.0/16` : `fd60:0:0:${number}::/64`;
    first.run(first.heddle("network", "create", name, "--pool", pool, "--backend", backend));
  };
  const { backends, idleNetworks = 0 } = spec;
  for (let number = 0; number < idleNetworks; number++) create(`idle${number}`, number, "vxlan");
  if (backends.includes("bgp")) first.run(first.heddle("bgp", "peer", "add", "mesh", "--mesh"));
  const paths: PacketPath[] = [];
  for (const [index, backend] of backends.entries()) {
    create(backend, idleNetworks + index, backend);
    if (spec.isGuarded) applyPolicy(first, backend);
    const path = await connect(pair, backend);
    paths.push(
      spec.isGuarded ? { ...path, address: await serviceAddress(pair, backend, path.address) } : path,
    );
  }
  // A kernel that cannot load the programs would be measured on the normal path.
  if (spec.hasFastPath) for (const host of pair) await fastPathAttached(host);
  return paths;
}

async function startNodes(cleanup: AsyncDisposableStack, pair: HostPair, spec: FabricSpec): Promise<void> {
  const grpc = `${pair[0].address}:8502`;
  for (const [index, host] of pair.entries()) {
    const role =
      index === 0 ? ["up", "--default-pool", ...defaultPools, "--grpc", grpc] : ["agent", "--server", grpc];
    const identity = ["--node", host.name];
    const options = ["--insecure", "--no-docker", "--data-dir", host.dataDir, "--json"];
    const fastPath = spec.hasFastPath ? ["--fast-path"] : [];
    await ready(host.start(host.heddle(...role, ...identity, ...options, ...fastPath)));
    // BIRD outlives the agent.
    cleanup.defer(() => void host.tryRun(host.heddle("down", "--purge", "--data-dir", host.dataDir)));
    host.run(host.heddle("cni", "install", "--bin-dir", host.binDir, "--conf-dir", host.confDir));
  }
}

async function connect([first, second]: HostPair, backend: BackendName): Promise<PacketPath> {
  const client = await attach(first, backend);
  const server = await attach(second, backend);
  const isRouted = (host: Host, address: string) =>
    host.run(["ip", "route", "get", address]).includes(`dev ${backendLinks[backend]} `);
  await waitFor(
    `the routes of ${backend}`,
    () => isRouted(first, server.address) && isRouted(second, client.address),
  );
  await waitFor(`a ping by ${backend}`, () => client.container.run(["ping", "-c1", "-W1", server.address]));
  return { client: client.container, server: server.container, address: server.address };
}

async function attach(host: Host, network: string) {
  const options = { binDirs: [host.binDir], enter: host.enter };
  const { list } = new CniRuntime({ ...options, conf: host.confDir });
  const plugin = { ...list.plugins[0], type: "heddle", network, args: { cni: { labels: [label] } } };
  const runtime = new CniRuntime({ ...options, conf: { ...list, name: network, plugins: [plugin] } });
  const container = host.addContainer(network);
  const { ips = [] } = await waitFor(`the network ${network}`, () => runtime.add(container.attachment));
  return { container, address: ips[0]?.address.split("/")[0] ?? "" };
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

/** Resolves when both nodes filter, and the client's node translates the address. */
async function serviceAddress(pair: HostPair, name: string, instance: string): Promise<string> {
  const [first, second] = pair;
  const service = { Name: name, Address: instance, Port: serverPort, Meta: { "heddle-virtual": "true" } };
  const api = new ApiClient({ kind: "unix", path: join(second.runDir, "api.sock") });
  await api.send("PUT", "/v1/agent/service/register", JSON.stringify(service));
  const listTable = (host: Host, table: string) => host.run(["nft", "list", "table", "inet", table]);
  for (const host of pair)
    await waitFor("the policy", () => listTable(host, "heddle_policy").includes(instance));
  await waitFor("the instance", () => listTable(first, "heddle_services").includes(instance));
  const dig = ["dig", "+short", "@127.0.0.1", "-p", "8600", `${name}.virtual.consul`];
  return waitFor("the service address", () => first.run(dig).trim() || undefined);
}
