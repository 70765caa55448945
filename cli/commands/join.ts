/**
 * `heddle join TOKEN`: sets up an installed package as a further node. The command itself exchanges the token for the
 * node's certificate, before it writes a setting. A refused token therefore changes nothing. Only an ephemeral node keeps its
 * token, beside its key. The settings get only the address that has worked, and the agent learns the other servers.
 */
import { join as joinPath } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { systemClock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { readText } from "../../base/files/index.ts";
import {
  AgentTrust,
  fabricOfAuthorities,
  firstTrustedServer,
  isPassingRefusal,
  isServerToken,
  parseToken,
} from "../../control/index.ts";
import { hostAddresses, loadMemberPurge } from "../../daemon/index.ts";
import { duration } from "../options.ts";
import { besideConsul } from "../setup/beside-consul.ts";
import { carryOut, hostName, nodeName, type SetupOptions, writePrivate } from "../setup/carry-out.ts";
import { assertCanEncrypt } from "../setup/encryption.ts";
import { chooseFastPath } from "../setup/fast-path.ts";
import { JoinRetry } from "../setup/join-retry.ts";
import { parseJoinWord } from "../setup/join-word.ts";
import { LineServers } from "../setup/line-servers.ts";
import { addressNotes, locationSettings } from "../setup/location.ts";
import { addressOf, assertPortsFree, observeMachine } from "../setup/machine.ts";
import {
  assertSuits,
  assertUnchanged,
  awaitsRecovery,
  isConnected,
  type Machine,
  otherDatacenter,
  otherFabric,
  planJoin,
} from "../setup/plan.ts";
import { listenersOf, poolsIn, portsOf } from "../setup/resources.ts";
import { refused } from "../setup/settings.ts";
import { table } from "../table.ts";

const backupsStay =
  "The backups in /var/lib/heddle-backup stay, and contain the fabric's secrets. Move or delete them.";

export async function join(
  text: string,
  given: SetupOptions & { readonly force?: boolean; readonly retryFor?: string },
): Promise<void> {
  const word = parseJoinWord(text.startsWith("@") ? readText("the token", text.slice(1)) : text);
  const chosen = { ...given, ...(word.dockerDns && { dockerDns: true }) };
  if (isServerToken(word.token)) return (await import("./join-server.ts")).joinServer(word, chosen);
  const token = parseToken(word.token);
  if (token.isEphemeral && chosen.relay)
    throw new FabricError("CLI_USAGE", "read --relay: an ephemeral node cannot be a relay", {
      fix: "omit the option, or use a token without --ephemeral",
    });
  const retry = retryOf(chosen);
  const machine = await observeMachine("join");
  const { settings, certified, status } = machine;
  assertSuits("join", machine);
  const consul = await besideConsul("join", machine, chosen);
  if (consul.readsAcls)
    throw refused(
      "join",
      "this node would keep a token that reads Consul's ACLs; set CONSUL_HTTP_TOKEN to one with only agent:read, node:write and service:write",
    );
  const { options } = consul;
  const node = nodeName(machine, options.node);
  assertUnchanged("join", "--node", certified?.name, node);
  const advertise = options.advertise && (await addressOf(machine, options.advertise));
  const configured = settings.value("server")?.split(" ") ?? [];
  const listed = word.servers.find((each) => configured.includes(each));
  // An agent without a journal takes the host name, whatever its certificate says.
  const needsName = (!machine.hasJournal || options.node !== undefined) && node !== hostName();
  const fastPath = await chooseFastPath("join", machine, options.fastPath);
  // The name must stay if the operator or the host's Consul has chosen it. The status then reports the difference.
  const takesDatacenter = !settings.isOperators("datacenter") && consul.settings["datacenter"] === undefined;
  const settingsFor = (server: string, latest = status) =>
    settings.with("join", {
      datacenter: takesDatacenter ? otherDatacenter(latest) : undefined,
      server: configured.includes(server) ? undefined : server,
      node: needsName ? node : undefined,
      advertise,
      ...locationSettings("join", settings, options),
      ...fastPath.settings,
      ...consul.settings,
    });
  const listeners = listenersOf(settingsFor(listed ?? word.servers[0]));
  if (machine.roles.length === 0) await assertPortsFree("join", listeners);
  const line = new LineServers(
    word.servers,
    {
      ownAddresses: hostAddresses,
      firstTrusted: (servers, failed) => firstTrustedServer(servers, token, failed),
    },
    configured,
  );
  // A connected node needs no token, so the command can be repeated with one that has expired.
  const found = listed && isConnected(status) ? undefined : await retry.run(() => line.find());
  const fabric = found ? fabricOfAuthorities(found.authority) : certified?.fabric;
  let server = found?.server ?? listed ?? word.servers[0];
  const desired = settingsFor(server);
  const address = await addressOf(machine, options.advertise, server);
  const isOtherFabric = certified !== undefined && certified.fabric !== fabric;
  if (isOtherFabric && !options.force) throw otherFabric(node);
  if (!certified || isOtherFabric) await assertCanEncrypt(found, address, desired);
  const known = poolsIn(status);
  await carryOut(
    {
      machine,
      desired,
      changes: [...consul.changes, ...planJoin(machine, desired, node, isOtherFabric)],
      uses: [...portsOf(desired), ...known],
      notes: [
        ...addressNotes("Other nodes", desired, address),
        "The node routes the address ranges of the fabric, which `heddle network ls` lists on the server.",
        ...(machine.isFormerServer ? [backupsStay] : []),
        ...fastPath.notes,
        ...consul.notes,
      ],
      apply: {
        consul: consul.save,
        async certificate() {
          server = await enroll(machine, { node, token: word.token, line, mayKeep: !isOtherFabric }, retry);
        },
        settings: () => writePrivate(desired.path, settingsFor(server).text),
        store: async () => (await loadMemberPurge()).dropRemovedMember(machine.dataDir),
      },
      // A node with an earlier certificate may be revoked, which no wait cures.
      connectMs: () => (certified ? 0 : retry.leftMs),
      // A new node learns the name of the datacenter only in its first session.
      amended: (ready) =>
        takesDatacenter && otherDatacenter(ready) ? settingsFor(server, ready) : undefined,
      async conclude(ready) {
        const ranges = poolsIn(ready);
        const rows = ranges.map(({ value, purpose }) => [value, purpose]);
        const shown = known.length > 0 || rows.length === 0 ? "" : `\n\n${table(["RANGE", "USE"], rows)}`;
        return {
          fields: { server, uses: [...portsOf(desired), ...ranges] },
          text: awaitsRecovery(ready)
            ? `Node ${ready.node} has reached the server at ${server}, and joins after \`heddle recover finish\` there.`
            : `Node ${ready.node} is in the fabric of the server at ${server}.${shown}`,
        };
      },
    },
    options,
  );
}

function retryOf({
  retryFor = "0",
  dryRun,
}: {
  readonly retryFor?: string;
  readonly dryRun?: boolean;
}): JoinRetry {
  const forMs = /^0[smh]?$/.test(retryFor) ? 0 : duration("--retry-for", retryFor);
  // The timers of the system clock do not keep a process alive.
  const clock = { monotonicMs: () => systemClock.monotonicMs(), sleep: (ms: number) => sleep(ms) };
  return new JoinRetry(dryRun ? 0 : forMs, clock, (line) => process.stderr.write(`heddle: ${line}\n`));
}

interface Enrollment {
  readonly node: string;
  readonly token: string;
  readonly line: LineServers;
  /** True if a valid certificate that the node already has is enough when the token is refused. */
  readonly mayKeep: boolean;
}

/** Returns the address of the server that has admitted the node. @throws the server's refusal */
async function enroll(
  { dataDir }: Machine,
  { node, token, line, mayKeep }: Enrollment,
  retry: JoinRetry,
): Promise<string> {
  let refusal: unknown;
  const trust = await AgentTrust.open({
    node,
    token,
    directory: joinPath(dataDir, "identity"),
    // The agent renews the certificate.
    servers: [],
    clock: systemClock,
    log: (event) => {
      if (event.kind === "token refused") refusal = event.error;
    },
  });
  const ask = async (server: string) => {
    refusal = undefined;
    await trust.credentials(server);
    if (refusal && (!mayKeep || isPassingRefusal(refusal))) throw refusal;
  };
  try {
    return (await retry.run(() => line.through(ask))).server;
  } finally {
    await trust.close();
  }
}
