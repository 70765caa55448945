/** `heddle server ls | move | forget | expect`. */

import type { ServerList } from "../../api/index.ts";
import { isIp, joinHostPort, parseIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { count } from "../../base/text/index.ts";
import { replicatedList } from "../../daemon/index.ts";
import { connect, connectServer, isLocal } from "../connection.ts";
import { type MemberFlags, memberAfter } from "../local-member.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";
import { warnOfLastServer } from "../template-notes.ts";

/** A change of the members may wait for another one, and for etcd's pause after it. */
export const changeTimeoutMs = 90_000;

/** A move also tests the address, and restarts etcd. */
const moveTimeoutMs = 2 * changeTimeoutMs;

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
  if (!found.hasQuorum || found.problems.length > 0) process.exitCode = 1;
}

export function listText(found: ServerList): string {
  const { store, servers, problems } = found;
  const isReplicated = store === "replicated";
  const rows = servers.map(({ name, address, role, isLeader, state, version = "-", etcd }) => [
    name,
    etcd ? atMember(address, etcd.address) : address,
    role === "none" ? "-" : `${role}${isLeader ? ", leader" : ""}`,
    state,
    version,
    ...(isReplicated ? [etcd ? `${etcd.state} ${etcd.version ?? ""}`.trim() : "-"] : []),
  ]);
  const heads = ["NAME", "ADDRESS", "ROLE", "SERVER", "VERSION", ...(isReplicated ? ["ETCD"] : [])];
  return [table(heads, rows), "", verdictOf(found), ...problems.map((each) => `problem: ${each}`)].join("\n");
}

/** A server behind NAT listens on a private address, but the other servers know it by that of its member. */
function atMember(address: string, member: string): string {
  const port = /^(?:\[.*\]|[^:]*):(\d+)$/.exec(address)?.[1];
  return port && isIp(member) ? joinHostPort(parseIp(member), Number(port)) : address;
}

function verdictOf({ store, servers, hasQuorum, lossesSurvived, problems }: ServerList): string {
  const external =
    store === "external"
      ? " The store is your own etcd or Consul; `heddle status --fabric` shows its members."
      : "";
  if (!hasQuorum) return `The store has no quorum, or is out of reach.${external}`;
  if (lossesSurvived > 0)
    return `The fabric survives the loss of ${count(lossesSurvived, "server")}.${external}`;
  const grow =
    store === "external" || problems.length > 0 || servers.length >= 3
      ? ""
      : " Three servers survive it; see `heddle token create --role server`.";
  return `The loss of one server can stop all writes.${external}${grow}`;
}

export async function move(options: RemoteOptions): Promise<void> {
  const slow = { ...options, timeoutMs: moveTimeoutMs };
  const client = connectServer(slow);
  await client.send("POST", "/v1/heddle/server/move");
  const { servers } = await client.json<ServerList>("GET", "/v1/heddle/servers");
  const members = servers.flatMap(({ name, etcd }) => (etcd ? { name, address: etcd.address } : []));
  const rows = members.map(({ name, address }) => [name, address]);
  print(
    options,
    { members },
    () => `etcd has this server at its public address.\n\n${table(["NAME", "ADDRESS IN ETCD"], rows)}`,
  );
}

export async function forget(server: string, options: RemoteOptions): Promise<void> {
  const client = connect({ ...options, timeoutMs: changeTimeoutMs });
  // The list only improves the advice, so its failure must not stop the command.
  const list = () => client.json<ServerList>("GET", "/v1/heddle/servers").catch(() => undefined);
  warnOfLastServer(await list(), [server]);
  await client.send("DELETE", `/v1/heddle/servers/${encodeURIComponent(server)}`);
  const rest = await list();
  print(options, { forgotten: server }, () => forgottenText(server, rest));
}

export function forgottenText(server: string, rest: ServerList | undefined): string {
  if (rest?.store !== "replicated")
    return `server ${server} is no longer expected; remove it from --server of the agents`;
  return [
    `removed ${server} from the servers and from etcd; the nodes learn that by themselves`,
    "If the machine was also a node, remove that with `heddle node forget NAME`.",
    "Its disk has the fabric's keys. If you cannot erase it, replace them with `heddle ca reset --force`.",
    ...(rest.lossesSurvived === 0
      ? ["To add a server in its place, run `heddle token create --role server`."]
      : []),
  ].join("\n");
}

export async function expect(text: string, options: RemoteOptions): Promise<void> {
  if (!/^\d{1,3}$/.test(text))
    throw new FabricError(
      "CLI_USAGE",
      `expect servers: ${JSON.stringify(text)} is no number; use one such as 3`,
    );
  const intended = Number(text);
  await connect(options).send("PUT", "/v1/heddle/intended-servers", JSON.stringify({ count: intended }));
  print(options, { intended }, () => `the fabric is now meant to have ${count(intended, "server")}`);
}
