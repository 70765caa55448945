/** `heddle token create | ls | rm`: manages join tokens through a server's socket, so only on its host. */
import type { NewJoinToken } from "../../api/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { count } from "../../base/text/index.ts";
import { isSocket, keyOfServer, trustLimits } from "../../control/index.ts";
import { connectServer } from "../connection.ts";
import { duration, type RemoteOptions, serverAddress, wholeNumber } from "../options.ts";
import { print, printSecret } from "../print.ts";
import { dockerDnsOption } from "../setup/docker-engine.ts";
import { printJoinWord } from "../setup/join-word.ts";
import { type JoinLine, joinLine, reachableServers, type Servers } from "../setup/line-addresses.ts";
import { table } from "../table.ts";

interface CreateOptions extends RemoteOptions {
  readonly role: "node" | "server";
  readonly node?: string;
  readonly datacenter?: string;
  readonly readmit?: boolean;
  readonly ephemeral?: boolean;
  readonly tenant?: string;
  readonly uses?: string;
  readonly ttl?: string;
  readonly address?: readonly string[];
}

export async function create(options: CreateOptions): Promise<void> {
  const client = connectServer(options);
  const usesMax = options.ephemeral ? trustLimits.ephemeralUsesMax : trustLimits.tokenUsesMax;
  const given = givenServers(options);
  const reachable = await reachableServers(client);
  const servers = given ?? reachable;
  const line = servers && joinLine(servers, options.ephemeral ? "template" : options.role);
  // The servers cannot tell where the operator's own addresses lead.
  const watched = options.ephemeral && reachable && (given ? [] : line?.addresses);
  const token = await client.createToken({
    ...(watched && { servers: watched }),
    ...(options.uses !== undefined && { uses: wholeNumber("--uses", options.uses, 1, usesMax) }),
    ...(options.ttl !== undefined && { ttlMs: duration("--ttl", options.ttl) }),
    ...(options.ephemeral && { ephemeral: true }),
    ...(options.role === "server" && { role: options.role }),
    ...(options.node !== undefined && { node: options.node }),
    ...(options.datacenter !== undefined && { datacenter: options.datacenter }),
    ...(options.tenant !== undefined && { tenant: options.tenant }),
    ...(options.readmit && { readmits: true }),
  });
  const { usesLeft, expiresAtMs, node, datacenter, tenant } = token;
  const nodes =
    node === undefined ? count(usesLeft, token.ephemeral ? "ephemeral node" : options.role) : `node ${node}`;
  const whom =
    datacenter === undefined
      ? nodes + (tenant ? ` of tenant ${tenant}` : "")
      : `a link from datacenter ${datacenter}`;
  const advice = tokenAdvice(token, servers, line);
  const join = line && datacenter === undefined && printJoinWord(token.token, line.addresses);
  const shown = { ...token, ...(join && { join }) };
  printSecret(
    options,
    shown,
    `The token admits ${whom} until ${timeOf(expiresAtMs)}. It is shown only once.\n${advice}`,
  );
}

/** @throws CLI_USAGE */
function givenServers({ address = [] }: CreateOptions): Servers | undefined {
  const refused = (why: string) => new FabricError("CLI_USAGE", `read --address: ${why}`);
  if (address.length > trustLimits.lineAddressesMax)
    throw refused(`a line has at most ${trustLimits.lineAddressesMax} addresses; name fewer`);
  const [first, ...others] = address.map((text) => {
    try {
      if (!isSocket(text)) return { address: serverAddress(text) };
    } catch {
      // The error below names the right option.
    }
    throw refused(`${JSON.stringify(text)} is no HOST or HOST:PORT; use one such as servers.example.org`);
  });
  return first && [first, ...others];
}

/** Returns the commands that use the token. */
function tokenAdvice(
  { token, datacenter, role, ephemeral }: NewJoinToken,
  servers: Servers | undefined,
  line: JoinLine | undefined,
): string {
  const { addresses = ["HOST:8502"] as const, advice = [] } = line ?? {};
  // An agent learns the other servers, but that of a template must reach one first.
  const address = ephemeral && servers ? servers.map(keyOfServer).join(" ") : addresses[0];
  // A redirected token must not reach a log through standard error.
  const secret = process.stdout.isTTY ? token : "TOKEN";
  const word = printJoinWord(secret, addresses);
  const own = role
    ? "a server yourself, run:\n  heddle up --grpc '[::]:8502'"
    : "an agent yourself, run:\n  heddle agent";
  const lines =
    datacenter === undefined
      ? [
          `On a new machine with Heddle's package, run:\n  heddle join ${word}${dockerDnsOption()}`,
          `To start ${own} --server ${address} --join-token ${secret}`,
        ]
      : [`In that datacenter, run:\n  heddle link add NAME --server ${address} --token ${secret}`];
  lines.push(...advice);
  if (role && servers?.[0].publicAddress)
    lines.push("A server behind NAT also needs --public-address with its own address.");
  if (secret !== token)
    lines.push(
      "Replace TOKEN with the line on standard output. These commands omit it, to keep it out of logs.",
    );
  if (!servers) lines.push("The server must listen for other hosts, for example with `grpc: 0.0.0.0:8502`.");
  return lines.join("\n");
}

export async function list(options: RemoteOptions): Promise<void> {
  const tokens = await connectServer(options).tokens();
  print(options, tokens, () =>
    table(
      ["ID", "NODE", "USES LEFT", "UNTIL"],
      tokens.map(({ id, role, node, datacenter, readmits, ephemeral, tenant, usesLeft, expiresAtMs }) => [
        id,
        (node ??
          (role && "any server") ??
          (datacenter && `datacenter ${datacenter}`) ??
          (ephemeral ? "any, as ephemeral" : undefined) ??
          (readmits ? "any, including known nodes" : "any")) + (tenant ? ` (tenant ${tenant})` : ""),
        usesLeft,
        timeOf(expiresAtMs),
      ]),
    ),
  );
}

export async function remove(id: string, options: RemoteOptions): Promise<void> {
  await connectServer(options).removeToken(id);
  print(options, { removed: id }, () => `revoked token ${id}`);
}

function timeOf(ms: number): string {
  return new Date(ms).toISOString();
}
