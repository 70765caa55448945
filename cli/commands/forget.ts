/**
 * `heddle forget NAME…`: does what `heddle recover finish --gone`, `heddle server forget` and `heddle node forget` do, as far
 * as each machine needs it. After a failure, repeat it with the machines that are still listed.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { ApiClient, FabricStatus, ServerList } from "../../api/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { printable } from "../../base/files/index.ts";
import { count } from "../../base/text/index.ts";
import { type ConfirmFlags, confirm, listing } from "../confirm.ts";
import { connect, connectServer, isLocal } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { warnOfLastServer } from "../template-notes.ts";
import { changeTimeoutMs } from "./servers.ts";

type ForgetOptions = RemoteOptions & ConfirmFlags & { readonly force?: boolean; readonly down?: boolean };

/** Maximum time for which a machine that was just lost still counts as running. */
const deathWaitMs = 20_000;
/** etcd can stand still for about 10 s while it removes a member that was lost a moment ago. */
const stallWaitMs = 30_000;
/** Time for the next pass of the servers, which drops a server whose member of etcd is gone. */
const delistWaitMs = 3000;
const pollMs = 500;

export async function forget(named: readonly string[], options: ForgetOptions): Promise<void> {
  const { force = false, down = false } = options;
  if (named.length === 0 && !down)
    throw new FabricError("CLI_USAGE", "forget machines: none is named", { fix: "name them, or add --down" });
  // An agent has no server during a recovery, so the server of this host comes first.
  const client = (isLocal(options) ? connectServer : connect)({ ...options, timeoutMs: changeTimeoutMs });
  const listServers = () => client.json<ServerList>("GET", "/v1/heddle/servers");
  const before = await listServers();
  const { servers, hasQuorum } = before;
  if (!hasQuorum) throw refused(named, "the store has no quorum; `heddle server ls` names the first step");
  const nodes = await client.nodes();
  const given = [...named, ...(down ? await downNodes(client, servers) : [])];
  const machines = [...new Set(given.map((name) => name.toLowerCase()))].map((name) => ({
    name,
    server: servers.find((each) => each.name.toLowerCase() === name),
    node: nodes.find((each) => each.name.toLowerCase() === name),
  }));
  const unknown = machines.find(({ server, node }) => !server && !node);
  if (unknown)
    throw new FabricError(
      "DAEMON_SERVER_NOT_FOUND",
      `forget ${JSON.stringify(unknown.name)}: no server and no node has this name; see \`heddle server ls\` and \`heddle node ls\``,
    );
  warnOfLastServer(before, given);
  const names = machines.map(({ name }) => name);
  const preview = {
    action: `forget ${count(names.length, "machine")}`,
    text: listing(`This forgets ${count(names.length, "machine")}${names.length > 0 ? ":" : "."}`, names),
    facts: { machines: names },
    needsYes: names.some((name) => !named.some((each) => each.toLowerCase() === name)),
  };
  if (!(await confirm(options, preview))) return;
  const gone = machines.flatMap(({ node }) => node?.name ?? []);
  const steps = given.length === 0 ? ["no ordinary node is down"] : await finishRecovery(client, gone, force);
  for (const { name, server, node } of machines) {
    if (server) {
      await despiteStall(() => forgetServer(client, name));
      steps.push(`removed server ${server.name}${server.etcd ? " and its member of etcd" : ""}`);
    }
    if (!node) continue;
    if (await despiteStall(() => hasStopped(client, node.name))) {
      await despiteStall(async () => {
        // An attempt with an unknown outcome may have removed the node.
        const isListed = (await client.nodes()).some((each) => each.name === node.name);
        if (isListed) await client.forgetNode(node.name, { force });
      });
      steps.push(
        `removed node ${node.name}: its addresses ${force ? "are free" : "become free when its lease ends"}`,
      );
    } else if (server) steps.push(`node ${node.name} stays, because its agent is running`);
    else
      throw refused([name], "its agent is running; switch the machine off, or run `heddle node leave` there");
  }
  const isForgotten = ({ name }: { name: string }) => machines.some(({ server }) => server?.name === name);
  let list = await despiteStall(listServers);
  for (let ms = 0; ms < delistWaitMs && list.servers.some(isForgotten); ms += pollMs) {
    await sleep(pollMs);
    list = await despiteStall(listServers);
  }
  const { problems } = list;
  print(options, { forgotten: given, steps, problems }, () =>
    [...steps, ...problems.map((each) => `problem: ${printable(each)}`)].join("\n"),
  );
}

/** Leaves out the machines that are expected back, and those that the fabric forgets by itself. */
async function downNodes(client: ApiClient, servers: ServerList["servers"]): Promise<readonly string[]> {
  const { nodes, problems } = await client.json<FabricStatus>("GET", "/v1/heddle/status/fabric");
  if (problems.some(({ code }) => code === "recovery-running" || code === "store-older"))
    throw refused([], "no node counts as alive during a recovery; name the machines that are lost");
  const isServer = (node: string) => servers.some(({ name }) => name.toLowerCase() === node.toLowerCase());
  return nodes.flatMap(({ name, state }) => (state === "down" && !isServer(name) ? name : []));
}

/** Waits for the reports of the nodes that still run. Returns the step; none without a recovery. */
async function finishRecovery(client: ApiClient, gone: readonly string[], force: boolean): Promise<string[]> {
  for (; ; await sleep(pollMs)) {
    // Only the socket of a server has this route.
    const report = await client.recovery().catch(() => undefined);
    if (report?.phase !== "gathering") return [];
    if (!force)
      throw refused(
        gone,
        `a recovery is in progress, whose end frees their addresses; if none of their containers runs, add --force`,
      );
    const running = report.nodes.find(({ node, hasLeft }) => !hasLeft && gone.includes(node));
    if (running)
      throw refused([running.node], "its agent has reported to this recovery; see `heddle recover status`");
    if (report.waitMs === undefined || report.missing.every((node) => gone.includes(node))) break;
  }
  await client.finishRecovery(gone);
  return ["finished the recovery: the other nodes keep their addresses"];
}

async function forgetServer(client: ApiClient, name: string): Promise<void> {
  for (const endMs = performance.now() + deathWaitMs; ; await sleep(pollMs)) {
    try {
      await client.send("DELETE", `/v1/heddle/servers/${encodeURIComponent(name)}`);
      return;
    } catch (error) {
      const { servers } = await client.json<ServerList>("GET", "/v1/heddle/servers");
      const server = servers.find((each) => each.name.toLowerCase() === name);
      // The servers drop a server by themselves once its member of etcd is gone, as after `heddle recover quorum`.
      if (!server) return;
      const mayBeDead = isFabricError(error, "DAEMON_SERVER_RUNNING") && server.etcd?.state !== "answering";
      if (!mayBeDead || performance.now() > endMs) throw error;
    }
  }
}

/** Waits for a node that was lost a moment ago. Returns false if it is still alive. */
async function hasStopped(client: ApiClient, node: string): Promise<boolean> {
  const endMs = performance.now() + deathWaitMs;
  for (; performance.now() < endMs; await sleep(pollMs))
    if (!(await client.nodes()).some(({ name, alive }) => name === node && alive)) return true;
  return false;
}

/** Repeats a step while the store does not answer. */
async function despiteStall<T>(step: () => Promise<T>): Promise<T> {
  for (const endMs = performance.now() + stallWaitMs; ; await sleep(pollMs)) {
    try {
      return await step();
    } catch (error) {
      const isStall = isFabricError(error, "STORE_UNAVAILABLE") || isFabricError(error, "STORE_AMBIGUOUS");
      if (!isStall || performance.now() > endMs) throw error;
    }
  }
}

function refused(names: readonly string[], why: string): FabricError {
  return new FabricError(
    "CLI_FORGET_REFUSED",
    `forget ${names.join(", ") || "the nodes that are down"}: ${why}`,
  );
}
