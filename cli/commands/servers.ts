/** `heddle server ls | leave | forget`. */
import type { ServerList } from "../../api/index.ts";
import { count } from "../../base/text/index.ts";
import { replicatedList, runningProcesses } from "../../daemon/index.ts";
import { connect, connectServer, isLocal } from "../connection.ts";
import { type MemberFlags, memberAfter } from "../local-member.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { disableUnit, show, stopUnit, unitOf } from "../service-manager.ts";
import { table } from "../table.ts";

/** A change of the members may wait for another one, and for etcd's pause after it. */
const changeTimeoutMs = 90_000;
const backupTimer = "heddle-backup.timer";

export async function list(flags: MemberFlags): Promise<void> {
  // An agent without a quorum may have no server, so the server of this host comes first.
  const found = await (isLocal(flags) ? connectServer(flags) : connect(flags))
    .json<ServerList>("GET", "/v1/heddle/servers")
    .catch(async (failure: unknown) => {
      const member = await memberAfter(failure, flags);
      if (!member) throw failure;
      return replicatedList(member.view, undefined, member.problems());
    });
  print(flags, found, () => listText(found));
}

export function listText(found: ServerList): string {
  const { store, servers, problems } = found;
  const isReplicated = store === "replicated";
  const rows = servers.map(({ name, address, role, isLeader, state, version = "-", etcd }) => [
    name,
    address,
    role === "none" ? "-" : `${role}${isLeader ? ", leader" : ""}`,
    state,
    version,
    ...(isReplicated ? [etcd ? `${etcd.state} ${etcd.version ?? ""}`.trim() : "-"] : []),
  ]);
  const heads = ["NAME", "ADDRESS", "ROLE", "SERVER", "VERSION", ...(isReplicated ? ["ETCD"] : [])];
  return [table(heads, rows), "", verdictOf(found), ...problems.map((each) => `problem: ${each}`)].join("\n");
}

function verdictOf({ store, hasQuorum, lossesSurvived, problems }: ServerList): string {
  const external =
    store === "external"
      ? " The store is your own etcd or Consul; `heddle status --fabric` shows its members."
      : "";
  if (!hasQuorum) return `The store has no quorum, or is out of reach.${external}`;
  if (lossesSurvived > 0)
    return `The fabric survives the loss of ${count(lossesSurvived, "server")}.${external}`;
  const grow =
    store === "external" || problems.length > 0
      ? ""
      : " Three servers survive it; see `heddle token create --role server`.";
  return `The loss of one server can stop all writes.${external}${grow}`;
}

export async function leave(options: RemoteOptions): Promise<void> {
  const slow = { ...options, timeoutMs: changeTimeoutMs };
  await connectServer(slow).send("POST", "/v1/heddle/server/leave");
  const running = options.http === undefined ? runningProcesses(options.runDir) : [];
  const server = running.find(({ role }) => role === "server");
  const steps = ["this server has left the fabric and etcd"];
  if (server) {
    const unit = unitOf(server.pid);
    const hasTimer = unit !== undefined && show(backupTimer, "--property=UnitFileState").endsWith("=enabled");
    for (const each of [...(unit ? [unit] : []), ...(hasTimer ? [backupTimer] : [])]) {
      disableUnit(each);
      stopUnit(each);
      steps.push(`systemctl disable --now ${each}`);
    }
    if (!unit) await (await import("./down.ts")).stop(server);
    steps.push(`stopped heddle server (process ${server.pid})`);
  }
  const rest = server
    ? "An agent on this host continues with the other servers."
    : "The process keeps running for the containers of this host. To retire the machine, run `heddle node leave`.";
  print(options, { left: true, isStopped: server !== undefined, steps }, () => [...steps, rest].join("\n"));
}

export async function forget(server: string, options: RemoteOptions): Promise<void> {
  await connect({ ...options, timeoutMs: changeTimeoutMs }).send(
    "DELETE",
    `/v1/heddle/servers/${encodeURIComponent(server)}`,
  );
  print(
    options,
    { forgotten: server },
    () => `server ${server} is no longer expected; remove it from --server of the agents`,
  );
}
