/**
 * `heddle join TOKEN`: sets up an installed package as a further node. The command itself exchanges the token for the
 * node's certificate, before it writes a setting. A refused token therefore changes nothing. Only an ephemeral node keeps its
 * token, beside its key.
 */
import { join as joinPath } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { systemClock } from "../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { readText } from "../../base/files/index.ts";
import {
  AgentTrust,
  authorityOfToken,
  fabricOfAuthorities,
  isPassingRefusal,
  isServerToken,
  parseToken,
} from "../../control/index.ts";
import { loadMemberPurge } from "../../daemon/index.ts";
import { duration } from "../options.ts";
import { carryOut, hostName, nodeName, type SetupOptions } from "../setup/carry-out.ts";
import { chooseFastPath } from "../setup/fast-path.ts";
import { JoinRetry } from "../setup/join-retry.ts";
import { type JoinWord, parseJoinWord } from "../setup/join-word.ts";
import { addressNotes, locationSettings } from "../setup/location.ts";
import { addressOf, assertPortsFree, observeMachine } from "../setup/machine.ts";
import {
  assertSuits,
  assertUnchanged,
  awaitsRecovery,
  isConnected,
  type Machine,
  otherFabric,
  planJoin,
} from "../setup/plan.ts";
import { listenersOf, poolsIn, portsOf } from "../setup/resources.ts";
import { table } from "../table.ts";

const backupsStay =
  "The backups in /var/lib/heddle-backup stay, and contain the fabric's secrets. Move or delete them.";

export async function join(
  text: string,
  given: SetupOptions & { readonly force?: boolean; readonly retryFor?: string },
): Promise<void> {
  const word = parseJoinWord(text.startsWith("@") ? readText("the token", text.slice(1)) : text);
  const options = { ...given, ...(word.dockerDns && { dockerDns: true }) };
  if (isServerToken(word.token)) return (await import("./join-server.ts")).joinServer(word, options);
  const { server } = word;
  if (parseToken(word.token).isEphemeral && options.relay)
    throw new FabricError("CLI_USAGE", "read --relay: an ephemeral node cannot be a relay", {
      fix: "omit the option, or use a token without --ephemeral",
    });
  const retry = retryOf(options);
  const machine = await observeMachine("join");
  const { settings, certified, status } = machine;
  assertSuits("join", machine);
  const node = nodeName(machine, options.node);
  assertUnchanged("join", "--node", certified?.name, node);
  const address = await addressOf(machine, options.advertise, server);
  const isListed = settings.value("server")?.split(" ").includes(server) ?? false;
  // An agent without a journal takes the host name, whatever its certificate says.
  const needsName = (!machine.hasJournal || options.node !== undefined) && node !== hostName();
  const fastPath = await chooseFastPath("join", machine, options.fastPath);
  const desired = settings.with("join", {
    server: isListed ? undefined : server,
    node: needsName ? node : undefined,
    advertise: options.advertise && address,
    ...locationSettings("join", settings, options),
    ...fastPath.settings,
  });
  if (machine.roles.length === 0) await assertPortsFree("join", listenersOf(desired));
  // A connected node needs no token, so the command can be repeated with one that has expired.
  const fabric = isListed && isConnected(status) ? certified?.fabric : await retry.run(() => fabricOf(word));
  const isOtherFabric = certified !== undefined && certified.fabric !== fabric;
  if (isOtherFabric && !options.force) throw otherFabric(node);
  const known = poolsIn(status);
  await carryOut(
    {
      machine,
      desired,
      changes: planJoin(machine, desired, node, isOtherFabric),
      uses: [...portsOf(desired), ...known],
      notes: [
        ...addressNotes("Other nodes", desired, address),
        "The node routes the address ranges of the fabric, which `heddle network ls` lists on the server.",
        ...(machine.isFormerServer ? [backupsStay] : []),
        ...fastPath.notes,
      ],
      apply: {
        certificate: () => enroll(machine, node, word, !isOtherFabric, retry),
        store: async () => (await loadMemberPurge()).dropRemovedMember(machine.dataDir),
      },
      // A node with an earlier certificate may be revoked, which no wait cures.
      connectMs: () => (certified ? 0 : retry.leftMs),
      async conclude(ready) {
        const ranges = poolsIn(ready);
        const rows = ranges.map(({ value, purpose }) => [value, purpose]);
        const listed = known.length > 0 || rows.length === 0 ? "" : `\n\n${table(["RANGE", "USE"], rows)}`;
        return {
          fields: { server, uses: [...portsOf(desired), ...ranges] },
          text: awaitsRecovery(ready)
            ? `Node ${ready.node} has reached the server at ${server}, and joins after \`heddle recover finish\` there.`
            : `Node ${ready.node} is in the fabric of the server at ${server}.${listed}`,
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

/** Verifies the server by the token, without sending its secret. @throws CONTROL_UNAVAILABLE, CONTROL_IDENTITY_REFUSED */
async function fabricOf({ server, token }: JoinWord): Promise<string | undefined> {
  try {
    return fabricOfAuthorities(await authorityOfToken(server, parseToken(token)));
  } catch (cause) {
    if (!isFabricError(cause, "CONTROL_UNAVAILABLE")) throw cause;
    throw new FabricError(cause.code, cause.message.split(";", 1)[0] ?? "", {
      fix: "check the address after the @, which `heddle init --advertise` or `--public-address` chooses, open that TCP port at the server's provider, and run `heddle doctor` on the server to find a firewall that blocks the port; at the server's own site, try its private address",
      cause,
    });
  }
}

/**
 * @param mayKeep whether a valid certificate that the node already has is enough if the token is refused
 * @throws the server's refusal
 */
async function enroll(
  { dataDir }: Machine,
  node: string,
  { server, token }: JoinWord,
  mayKeep: boolean,
  retry: JoinRetry,
): Promise<void> {
  let refusal: unknown;
  const trust = await AgentTrust.open({
    node,
    token,
    directory: joinPath(dataDir, "identity"),
    servers: [server],
    clock: systemClock,
    log: (event) => {
      if (event.kind === "token refused") refusal = event.error;
    },
  });
  try {
    await retry.run(async () => {
      refusal = undefined;
      await trust.credentials(server);
      if (refusal && (!mayKeep || isPassingRefusal(refusal))) throw refusal;
    });
  } finally {
    await trust.close();
  }
}
