/**
 * `heddle join TOKEN`: sets up an installed package as a further node. The command itself exchanges the token for the
 * node's certificate, before it writes a setting. A refused token therefore changes nothing, and no file ever has the token.
 */
import { join as joinPath } from "node:path";
import { systemClock } from "../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { readText } from "../../base/files/index.ts";
import { shellWord } from "../../base/text/index.ts";
import {
  AgentTrust,
  authorityOfToken,
  fabricOfAuthorities,
  isServerToken,
  parseToken,
} from "../../control/index.ts";
import { loadMemberPurge } from "../../daemon/index.ts";
import { carryOut, hostName, nodeName, type SetupOptions } from "../setup/carry-out.ts";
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
  options: SetupOptions & { readonly force?: boolean },
): Promise<void> {
  const word = parseJoinWord(text.startsWith("@") ? readText("the token", text.slice(1)) : text);
  if (isServerToken(word.token)) return (await import("./join-server.ts")).joinServer(word, options);
  const { server } = word;
  parseToken(word.token);
  const machine = await observeMachine("join");
  const { settings, certified, status } = machine;
  assertSuits("join", machine);
  const node = nodeName(machine, options.node);
  assertUnchanged("join", "--node", certified?.name, node);
  const address = await addressOf(machine, options.advertise, server);
  const isListed = settings.value("server")?.split(" ").includes(server) ?? false;
  // An agent without a journal takes the host name, whatever its certificate says.
  const needsName = (!machine.hasJournal || options.node !== undefined) && node !== hostName();
  const desired = settings.with("join", {
    server: isListed ? undefined : server,
    node: needsName ? node : undefined,
    advertise: options.advertise && address,
    ...locationSettings("join", settings, options),
  });
  if (machine.roles.length === 0) await assertPortsFree("join", listenersOf(desired));
  // A connected node needs no token, so the command can be repeated with one that has expired.
  const fabric = isListed && isConnected(status) ? certified?.fabric : await fabricOf(word);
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
      ],
      apply: {
        certificate: () => enroll(machine, node, word, !isOtherFabric),
        store: async () => (await loadMemberPurge()).dropRemovedMember(machine.dataDir),
      },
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

/** Verifies the server by the token, without sending its secret. @throws CONTROL_UNAVAILABLE, CONTROL_IDENTITY_REFUSED */
async function fabricOf({ server, token }: JoinWord): Promise<string | undefined> {
  try {
    return fabricOfAuthorities(await authorityOfToken(server, parseToken(token)));
  } catch (cause) {
    if (!isFabricError(cause, "CONTROL_UNAVAILABLE")) throw cause;
    throw new FabricError(
      cause.code,
      `${cause.message.split(";", 1)[0]}; check the address after the @, which \`heddle init --advertise\` or \`--public-address\` chooses, open that TCP port at the server's provider, and run \`heddle doctor\` on the server to find a firewall that blocks the port; at the server's own site, try its private address`,
      { cause },
    );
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
    await trust.credentials(server);
    if (refusal && !mayKeep) throw refusal;
  } catch (cause) {
    if (!isFabricError(cause, "CONTROL_TOKEN_REFUSED") || !cause.message.includes("in the catalog"))
      throw cause;
    throw new FabricError(
      cause.code,
      `join as node "${node}": the fabric has a node of this name; choose another with --node, or replace that node with a token from \`heddle token create --node ${shellWord(node)}\``,
      { cause },
    );
  } finally {
    await trust.close();
  }
}
