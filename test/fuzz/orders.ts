/**
 * Calls every route, on an agent and on a server, and every command, in one random order per case. Lazy code thus loads
 * in ever other orders. A call may be refused, but must end, and never with an internal error.
 */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { ApiClient } from "../../api/index.ts";
import { heddleCommand } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import type { TestCluster } from "../lab/test-cluster.ts";
import { type FuzzOptions, type FuzzReport, fuzzCases } from "./cases.ts";
import { commandCall, commands } from "./command-calls.ts";
import { grpcPort } from "./fuzzed-fabric.ts";
import { assertMainJob } from "./main-job.ts";
import type { Random } from "./mutate.ts";
import { type Entries, type RouteCall, routeCall, routes, webPolicy } from "./route-calls.ts";

const caseMsMax = 1_800_000;
/** Calls remove the entries, so they are created again after this many. */
const callsPerEntries = 40;
const wrongUsage = 2;
const statusMax = 5;
/** The reset would shut out every node, as it should. Agents refuse it. */
const agentOnly = "/v1/heddle/authority/reset";
/** A new authority would hide damage to the current one, so these calls follow a main job. */
const rotations = ["/v1/heddle/authority/rotation", "ca rotate"];

export async function callInRandomOrders(cluster: TestCluster, options: FuzzOptions): Promise<FuzzReport> {
  const host = cluster.host("h1");
  const directory = join(cluster.lab.directory, "orders");
  mkdirSync(directory);
  writeFileSync(join(directory, "policy.json"), JSON.stringify(webPolicy));
  writeFileSync(join(directory, "keys.json"), '[{"key": "web", "flags": 0, "value": "YQ=="}]');
  writeFileSync(join(directory, "set.json"), '{"set": "web"}');
  writeFileSync(join(directory, "rules.hcl"), 'key "web" { policy = "read" }');
  // A node with a container refuses to leave.
  const { ipv4 } = await cluster.attach(host, "app=web");
  const served = new Set<string>();
  const succeeded = new Set<string>();
  const routeCalls = routes.flatMap(({ method, path }) =>
    ["api.sock", ...(path === agentOnly ? [] : ["server.sock"])].map((socket) => ({
      name: path,
      async call(entries: Entries) {
        if ((await send(host, socket, routeCall(method, path, entries))) < 300)
          served.add(`${method} ${path}`);
      },
    })),
  );
  const commandCalls = commands.map((command) => ({
    name: command.name,
    async call(entries: Entries) {
      const args = commandCall(command, entries, host, directory);
      const env = { HEDDLE_TOKEN: host.token ?? "" };
      const { status, stderr } = await host.runAsync(heddleCommand(...args), { env });
      // An unreadable file has the same status, and so has `ca reset` without its confirmation.
      const isWrongUsage =
        status === wrongUsage && !stderr.includes("[FILES_") && command.name !== "ca reset";
      const isBroken = isWrongUsage || status > statusMax || /^\s+at /m.test(stderr);
      assert(!isBroken, `heddle ${args.join(" ")}: status ${status}: ${stderr}`);
      if (status === 0) succeeded.add(command.name);
    },
  }));
  const calls = [...routeCalls, ...commandCalls];
  async function callAll(waiting: typeof calls, random: Random): Promise<void> {
    while (waiting.length > 0) {
      const entries = await createEntries(host, ipv4, directory);
      for (let left = callsPerEntries; left > 0; left--)
        await waiting.splice(random(waiting.length), 1)[0]?.call(entries);
    }
  }
  let orders = 0;
  async function run(random: Random): Promise<void> {
    await callAll(
      calls.filter(({ name }) => !rotations.includes(name)),
      random,
    );
    await assertMainJob(cluster, `order${orders++}`);
    await callAll(
      calls.filter(({ name }) => rotations.includes(name)),
      random,
    );
  }
  const counts = () => ({
    routes: routes.length,
    "served routes": served.size,
    commands: commands.length,
    "successful commands": succeeded.size,
  });
  return fuzzCases({ run, counts, caseMsMax }, options);
}

async function createEntries(
  { runDir, token = "", address }: Host,
  container: string,
  directory: string,
): Promise<Entries> {
  const api = new ApiClient({ kind: "unix", path: join(runDir, "api.sock") }, { token });
  const server = new ApiClient({ kind: "unix", path: join(runDir, "server.sock") });
  const create = (method: string, path: string, body: object) =>
    api.json<Record<"ID" | "AccessorID", string>>(method, `/v1/${path}`, body);
  const named = async (list: string, method: string, path: string, body: object = {}) => {
    const all = await api.json<readonly { readonly ID: string; readonly Name: string }[]>(
      "GET",
      `/v1/${list}`,
    );
    return (all.find(({ Name }) => Name === "web") ?? (await create(method, path, { Name: "web", ...body })))
      .ID;
  };
  const service = { Name: "web", Port: 80, Check: { CheckID: "web", TTL: "1h", Status: "passing" } };
  await api.send("PUT", "/v1/agent/service/register", JSON.stringify(service));
  await api.send("PUT", "/v1/kv/web", "blue");
  const { body: snapshot } = await api.send("GET", "/v1/snapshot");
  writeFileSync(join(directory, "snapshot"), snapshot);
  return {
    session: (await create("PUT", "session/create", { Checks: [] })).ID,
    query: await named("query", "POST", "query", { Service: { Service: "web" } }),
    accessor: (await create("PUT", "acl/token", {})).AccessorID,
    policy: await named("acl/policies", "PUT", "acl/policy"),
    role: await named("acl/roles", "PUT", "acl/role"),
    joinToken: (await server.json<{ readonly token: string }>("POST", "/v1/heddle/tokens", {})).token,
    server: `${address}:${grpcPort}`,
    container,
    snapshot,
  };
}

/** Returns the status. Leaves a successful response after its headers, since it may be a stream without end. */
function send(
  { runDir, token = "" }: Host,
  socket: string,
  { method, target, body }: RouteCall,
): Promise<number> {
  const what = `${method} ${target} at ${socket}`;
  const headers = { "x-consul-token": token, "content-length": body?.length ?? 0 };
  const options = { socketPath: join(runDir, socket), method, path: target, headers, agent: false };
  return new Promise((resolve, reject) => {
    const outgoing = request({ ...options, signal: AbortSignal.timeout(60_000) }, (response) => {
      const { statusCode = 0 } = response;
      response.once("data", (text: Buffer) => {
        if (text.includes("Internal error")) reject(new Error(`${what}: ${text.toString()}`));
      });
      response.once("close", () => resolve(statusCode)).resume();
      if (statusCode < 300) outgoing.destroy();
    });
    outgoing.on("error", (error) => reject(new Error(`${what}: ${error.message}`))).end(body);
  });
}
