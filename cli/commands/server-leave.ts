/** `heddle server leave`. A machine that `heddle init` or `heddle join` has set up then continues as a node. */
import type { ApiClient, ServerList } from "../../api/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { runningProcesses } from "../../daemon/index.ts";
import { connectServer } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { disableUnit, show, stopUnit, unitOf } from "../service-manager.ts";
import { observeMachine } from "../setup/machine.ts";
import { backupTimer, unitOfCommand } from "../setup/plan.ts";
import { warnOfLastServer } from "../template-notes.ts";
import { stop } from "./down.ts";
import { join } from "./join.ts";
import { changeTimeoutMs } from "./servers.ts";

const left = "this server has left the servers and etcd";
const tokenTtlMs = 600_000;
const refused = (why: string) => new FabricError("ETCD_CHANGE_REFUSED", `leave the servers: ${why}`);

export async function leave(options: RemoteOptions): Promise<void> {
  const slow = { ...options, timeoutMs: changeTimeoutMs };
  const client = connectServer(slow);
  const running = options.http === undefined ? runningProcesses(options.runDir) : [];
  const up = running.find(({ role }) => role === "up");
  const server = running.find(({ role }) => role === "server");
  if (running.length > 0 && !up && !server)
    throw refused("this machine runs only an agent; `heddle node leave` removes a node");
  const unit = server && unitOf(server.pid);
  const machine = up && unitOf(up.pid) === unitOfCommand.server ? await observeMachine("join") : undefined;
  if (machine?.isFormerServer)
    throw refused(
      "this machine has already left them; to keep it as a node, run `heddle token create --node NAME` on a server, and its `heddle join` line here",
    );
  await warnOfTemplates(client);
  // Afterwards this host has no server that could create the token.
  const invitation = machine?.settings.owner ? await inviteAsNode(client) : undefined;
  await client.send("POST", "/v1/heddle/server/leave").catch(async (error: unknown) => {
    if (invitation) await client.removeToken(invitation.id).catch(() => undefined);
    throw error;
  });
  if (invitation) {
    if (!options.json) print({}, {}, () => `${left}, and becomes a node\n`);
    return join(invitation.word, options);
  }
  const steps = [left, ...(server ? await stopServer(options.runDir, unit) : [])];
  const rest = up
    ? "Only its agent keeps running, without a server. To keep the host as a node, run `heddle token create --node NAME` on a server, and start `heddle agent` with that token here."
    : "An agent on this host continues with the other servers.";
  print(options, { left: true, isStopped: server !== undefined, steps }, () => [...steps, rest].join("\n"));
}

/** The request to leave reports a server that does not answer. */
async function warnOfTemplates(client: ApiClient): Promise<void> {
  const list = await client.json<ServerList>("GET", "/v1/heddle/servers").catch(() => undefined);
  if (list?.templates) warnOfLastServer(list, [(await client.status()).node]);
}

/** Returns the argument of `heddle join` for this node; undefined if no other server runs, or the store takes no write. */
async function inviteAsNode(client: ApiClient): Promise<{ id: string; word: string } | undefined> {
  const { node } = await client.status();
  const { hasQuorum, servers } = await client.json<ServerList>("GET", "/v1/heddle/servers");
  const others = servers.filter(({ name, state }) => name !== node && state === "present");
  const other = others.find(({ isLeader }) => isLeader) ?? others[0];
  if (!hasQuorum || !other) return undefined;
  const { id, token } = await client.createToken({ node, ttlMs: tokenTtlMs });
  return { id, word: `${token}@${other.address.replace(/[[\]]/g, "")}` };
}

/** Returns the steps. The server may have ended by itself, and its unit would then start it again. */
async function stopServer(runDir: string, unit: string | undefined): Promise<readonly string[]> {
  const hasTimer = unit !== undefined && show(backupTimer, "--property=UnitFileState").endsWith("=enabled");
  const units = [...(unit ? [unit] : []), ...(hasTimer ? [backupTimer] : [])];
  for (const each of units) {
    disableUnit(each);
    stopUnit(each);
  }
  for (const each of runningProcesses(runDir)) if (each.role === "server") await stop(each);
  return [...units.map((each) => `systemctl disable --now ${each}`), "stopped heddle server"];
}
