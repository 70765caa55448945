/**
 * Keeps an idle agent light (docs/internals/invariants.md#start-and-memory): it loads no feature that is not in use, and its
 * heap has a budget. Both depend on the program alone; `npm run bench -- start` measures the memory of the whole process.
 *
 * If a new feature fails here, load it by `await import(…)` at its first use, and create no schema when a module is loaded.
 */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Background, ready, waitFor } from "../lab/command.ts";
import { Fabric } from "../lab/fabric.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { type LoadedCode, recordLoadedCode } from "../lab/loaded-code.ts";
import { joinLine } from "../lab/start.ts";

/** Code that only its first use may load, by the start of its path. */
const lazy = [
  "api/consul/routes/",
  "api/create-api.ts",
  "api/http/pem-files.ts",
  "bgp/bird-process.ts",
  "bgp/configuration.ts",
  "bgp/peer-store.ts",
  "bgp/speaker.ts",
  "control/federation/exporter/exported-catalog.ts",
  "control/federation/importer/",
  "daemon/server/reports/member-watch.ts",
  "dns/explain/explain.ts",
  "dns/mesos/mesos-naming.ts",
  "dns/skydns/skydns-naming.ts",
  "features/bgp/server/routes.ts",
  "features/docker/managed-networks/managed-networks.ts",
  "features/docker/managed-networks/plan.ts",
  "features/fabric-status/routes.ts",
  "features/flow-log/agent/flow-log.ts",
  "features/kubernetes/client/",
  "features/lease-lengths/routes.ts",
  "features/upgrade/finish.ts",
  "features/upgrade/routes.ts",
  "features/peers/agent/gateway.ts",
  "features/peers/server/directory.ts",
  "features/peers/server/routes.ts",
  "features/policy/server/routes.ts",
  "features/policy/server/stored-policies.ts",
  "features/addresses/server/routes.ts",
  "features/routes/agent/node-routes.ts",
  "features/routes/route.ts",
  "features/routes/server/directory.ts",
  "features/sets/declaration/planner.ts",
  "features/sets/declaration/schema.ts",
  "features/sets/routes.ts",
  "features/sets/sets.ts",
  "features/trace/hops/",
  "features/wireguard/encryption-status.ts",
  "host/firewalls/known/walk.ts",
  "node_modules/@grpc/",
  "node_modules/@peculiar/",
  "node_modules/find-my-way/",
  "node_modules/jose/",
  "node_modules/prom-client/",
  "node_modules/re2js/",
  "node_modules/yaml/",
  "overlay/wireguard/mesh.ts",
  "registry/acl/tenant-logins.ts",
  "registry/servers/reaper.ts",
  "render/",
  "store/etcd/",
];
const serverOnly = [
  "control/server/session/",
  "daemon/server/parts/",
  "features/server-parts.ts",
  "ipam/authority/",
  "registry/kv/kv-writer.ts",
];

const budgets = {
  agent: { heapMiB: 26, absent: [...lazy, ...serverOnly] },
  up: { heapMiB: 29, absent: lazy },
} as const;

let lab: Lab;
const started = new Map<string, { readonly process: Background; readonly read: () => LoadedCode }>();

async function start(host: Host, role: string, ...options: readonly string[]): Promise<void> {
  const { env, read } = recordLoadedCode(host.dataDir);
  const command = host.heddle(role, "--data-dir", host.dataDir, "--json", "--log-level", "debug", ...options);
  const process = host.start(command, env);
  await ready(process);
  started.set(role, { process, read });
}

/** Waits until the process is idle, which it reports after it has collected the garbage of its start. */
async function idle(role: string) {
  const { process, read } = started.get(role) ?? expect.unreachable();
  const isReport = (line: string) => line.includes("returned unused memory");
  const report = await waitFor(`${role} to be idle`, () => process.stderr.split("\n").find(isReport));
  return { ...read(), heapMiB: (JSON.parse(report) as { heapBytes: number }).heapBytes / 2 ** 20 };
}

beforeAll(async () => {
  lab = new Lab();
  const server = lab.addHost("s", 1);
  const fabric = new Fabric(server);
  await fabric.startServer();
  const { token } = fabric.ask(server, "token", "create") as { token: string };
  await Promise.all([
    start(lab.addHost("a", 1), "agent", ...joinLine([server], token)),
    start(lab.addHost("u", 1), "up"),
  ]);
});
afterAll(() => lab?.dispose());

describe.each(["agent", "up"] as const)("an idle `heddle %s`", (role) => {
  test("loads no feature that it does not use", async () => {
    const { sources } = await idle(role);
    expect(sources).toContain("features/agent-parts.ts");
    const isLoaded = (start: string) => sources.some((path) => path.startsWith(start));
    expect(budgets[role].absent.filter(isLoaded)).toEqual([]);
  });

  test("stays within its budget for the heap", async () => {
    const { heapMiB } = await idle(role);
    expect(heapMiB).toBeLessThanOrEqual(budgets[role].heapMiB);
  });
});
