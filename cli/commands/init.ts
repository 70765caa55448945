/**
 * `heddle init`: sets up an installed package as the server and first node of a fabric, and prints the commands for
 * further nodes and servers. `cli/setup/plan.ts` has the order of the changes.
 */
import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { ApiClient, NewJoinToken } from "../../api/index.ts";
import { type Ip, isLoopback } from "../../base/addr/index.ts";
import { FabricError, messageOf } from "../../base/errors/index.ts";
import { readValue } from "../../base/files/index.ts";
import { count } from "../../base/text/index.ts";
import {
  isServerToken,
  keyOfServer,
  parseServerToken,
  parseToken,
  type ServerPlace,
} from "../../control/index.ts";
import { isWildcard, loadMember, printHostPort, supportedListener } from "../../daemon/index.ts";
import { type BesideConsul, besideConsul, controlPort } from "../setup/beside-consul.ts";
import { carryOut, nodeName, type SetupOptions, writePrivate } from "../setup/carry-out.ts";
import { dockerDnsOption } from "../setup/docker-engine.ts";
import { chooseFastPath } from "../setup/fast-path.ts";
import { type Addresses, printJoinWord } from "../setup/join-word.ts";
import { joinLine, placeAt, reachableServers } from "../setup/line-addresses.ts";
import { addressNotes, listenIp, locationSettings, publicIpIn } from "../setup/location.ts";
import { addressOf, assertPortsFree, localClient, observeMachine } from "../setup/machine.ts";
import { adminTokenPath, assertSuits, assertUnchanged, type Machine, planInit } from "../setup/plan.ts";
import {
  defaultPools,
  listenersOf,
  memberPortsOf,
  poolsIn,
  portsOf,
  rangesOfNewFabric,
} from "../setup/resources.ts";
import { assertNoRestorePending } from "../setup/restoration.ts";
import { refused, type Settings } from "../setup/settings.ts";

interface InitOptions extends SetupOptions {
  readonly defaultPool?: readonly string[];
}

export const joinTokenSpec = { uses: 100, ttlMs: 24 * 3600_000 };
const serverTokenSpec = { role: "server", uses: 2, ttlMs: joinTokenSpec.ttlMs } as const;
/** A repeated command prints the same join token while it is valid for this long. */
const joinTokenLeftMinMs = 3600_000;

export async function init(given: InitOptions): Promise<void> {
  const machine = await observeMachine("init");
  assertSuits("init", machine);
  assertNoRestorePending(machine);
  const consul = await besideConsul("init", machine, given);
  const { options } = consul;
  const address = await addressOf(machine, options.advertise);
  const fastPath = await chooseFastPath("init", machine, options.fastPath);
  const own = await desiredSettings(machine, options, address, consul);
  const desired = own.with("init", { ...fastPath.settings, ...consul.settings });
  const server = serverOf(desired, address);
  if (machine.roles.length === 0) await assertPortsFree("init", listenersOf(desired));

  const client = localClient(machine.runDir, "server");
  // In the run directory, so that the secret is in no backup of the disk.
  const tokenPath = join(machine.runDir, "join.token");
  const isRunning = machine.status !== undefined;
  let token = isRunning ? await keptToken(client, tokenPath) : undefined;
  const serverTokenPath = join(machine.runDir, "join-server.token");
  let serverToken = isRunning ? await keptToken(client, serverTokenPath) : undefined;
  const noEtcd = await (await loadMember()).findEtcd().then(() => undefined, messageOf);
  // A command that is repeated every day must not keep a token with full control alive.
  const needsServerToken = noEtcd === undefined && !machine.hasStore;
  const isDrawn =
    !machine.hasStore && !options.defaultPool && machine.settings.value("default-pool") === undefined;
  await carryOut(
    {
      machine,
      desired,
      changes: [
        ...consul.changes,
        ...planInit(machine, desired, { hasJoinToken: token !== undefined, needsServerToken }),
      ],
      uses: [
        ...portsOf(desired),
        ...(noEtcd === undefined ? memberPortsOf() : []),
        ...(machine.hasStore ? poolsIn(machine.status) : rangesOfNewFabric(desired)),
      ],
      notes: [
        ...addressNotes("Other machines", desired, address),
        ...(isDrawn ? ["The ranges of containers are drawn at random; `--default-pool` chooses them."] : []),
        ...fastPath.notes,
        ...consul.notes,
      ],
      apply: {
        consul: consul.save,
        secret: () => writePrivate(adminTokenPath, `${randomUUID()}\n`),
        async token() {
          token = await client.createToken(joinTokenSpec);
          writePrivate(tokenPath, `${token.token}\n`);
        },
        async "server-token"() {
          serverToken = await client.createToken(serverTokenSpec);
          writePrivate(serverTokenPath, `${serverToken.token}\n`);
        },
      },
      async conclude({ node }) {
        if (!token)
          throw new FabricError(
            "CLI_SETUP_FAILED",
            "print the join token: it is missing; run this command again",
          );
        const { usesLeft, expiresAtMs } = token;
        const servers = (await reachableServers(client)) ?? ([server] as const);
        const { addresses, advice } = joinLine(servers, "node");
        const forServers = joinLine(servers, "server").addresses;
        const word = printJoinWord(token.token, addresses);
        const option = dockerDnsOption() + (consul.changes.length > 0 ? " --beside-consul" : "");
        const joinServer = serverToken && printJoinWord(serverToken.token, forServers);
        const fromElsewhere = publicIpIn(desired)
          ? "\nOn a machine that has a public address, add `--public-address` with that address."
          : "";
        return {
          fields: {
            server: keyOfServer(server),
            servers: addresses,
            join: word,
            usesLeft,
            expiresAtMs,
            joinServer,
          },
          text: `Node ${node} runs the server of the fabric. To add a node, install the package there and run as root:

  heddle join ${word}${option}

Keep this line secret. It admits ${count(usesLeft, "node")} until ${new Date(expiresAtMs).toISOString()}; \`heddle token create\` makes another.${[fromElsewhere, ...advice].join(" ")}

${furtherServers(forServers, serverToken, noEtcd, option)}`,
        };
      },
    },
    options,
  );
}

/** `noEtcd` is the reason why this machine cannot run etcd, and `option` ends the line. */
function furtherServers(
  servers: Addresses,
  token: NewJoinToken | undefined,
  noEtcd: string | undefined,
  option: string,
): string {
  const create = "`heddle token create --role server` prints the line for a further server.";
  if (noEtcd !== undefined)
    return `Further servers need etcd on this machine (${noEtcd.replace(/^find etcd: /, "")}). Then ${create}`;
  if (!token) return create;
  return `To survive the loss of a machine, the fabric needs three servers. To add a server, install the package and etcd there and run as root:

  heddle join ${printJoinWord(token.token, servers)}${option}

This line gives full control of the fabric. It admits ${count(token.usesLeft, "server")} until ${new Date(token.expiresAtMs).toISOString()}; \`heddle token rm ${token.id}\` revokes it.`;
}

/** A repeated command keeps what the operator has edited since, and changes only what an option asks for. */
async function desiredSettings(
  machine: Machine,
  options: InitOptions,
  address: Ip,
  consul: BesideConsul<InitOptions>,
): Promise<Settings> {
  const { settings, hasStore, status } = machine;
  const node = nodeName(machine, options.node);
  const chosenPools = options.defaultPool?.join(" ");
  const currentPools = settings.value("default-pool");
  if (hasStore) {
    assertUnchanged("init", "--node", status?.node ?? nodeName(machine, undefined), options.node && node);
    assertUnchanged("init", "--default-pool", currentPools ?? "unset", chosenPools);
  }
  const isNew = settings.owner === undefined;
  return settings.with("init", {
    grpc: await listenerOf(settings, options, address, consul.controlPort),
    acl: isNew ? "deny" : undefined,
    "acl-initial-token-file": isNew && consul.settings["acl"] !== "off" ? adminTokenPath : undefined,
    "default-pool": hasStore ? undefined : defaultPools(chosenPools ?? currentPools),
    node: options.node === undefined || hasStore ? undefined : node,
    advertise: options.advertise && address,
    ...locationSettings("init", settings, options),
  });
}

/** Returns the value of the key `grpc`, or undefined if the current one stays. */
export async function listenerOf(
  settings: Settings,
  options: SetupOptions,
  address: Ip,
  port = controlPort,
): Promise<string | undefined> {
  const isNew = settings.owner === undefined;
  const setsListener =
    (isNew || (options.advertise ?? options.publicAddress) !== undefined) && !settings.isOperators("grpc");
  if (!setsListener) return undefined;
  const { grpc } = listenersOf(settings);
  const ip = listenIp(settings, options, address, grpc?.ip);
  return printHostPort(await supportedListener({ ip, port: grpc?.port ?? port }));
}

/** Returns the address at which nodes reach the server. @throws CLI_SETUP_REFUSED if there is none */
export function serverOf(settings: Settings, address: Ip): ServerPlace {
  if (isLoopback(address))
    throw refused(
      "init",
      "this machine has no address that other nodes can reach; connect it, or name one with --advertise",
    );
  const listen = listenersOf(settings)["grpc"];
  if (!listen || isLoopback(listen.ip))
    throw refused(
      "init",
      `the server would accept no other host; set \`grpc: 0.0.0.0:${controlPort}\` in ${settings.path}`,
    );
  return placeAt(isWildcard(listen) ? address : listen.ip, listen.port, publicIpIn(settings));
}

/** Returns the token of an earlier run, unless it is revoked, used up, about to expire, or of a replaced authority. */
export async function keptToken(client: ApiClient, path: string): Promise<NewJoinToken | undefined> {
  if (!existsSync(path)) return undefined;
  const token = readValue("", path);
  const { id, fingerprint } = isServerToken(token) ? parseServerToken(token) : parseToken(token);
  const listed = (await client.tokens()).find((each) => each.id === id);
  if (!listed || listed.expiresAtMs - Date.now() < joinTokenLeftMinMs) return undefined;
  const [signing] = (await client.authorityStatus()).authorities;
  return signing?.fingerprint === fingerprint ? { ...listed, token } : undefined;
}
