/** `heddle token create | ls | rm`: manages join tokens through a server's socket, so only on its host. */
import { count } from "../../base/text/index.ts";
import { connectServer } from "../connection.ts";
import { duration, type RemoteOptions, wholeNumber } from "../options.ts";
import { print, printSecret } from "../print.ts";
import { table } from "../table.ts";

interface CreateOptions extends RemoteOptions {
  readonly node?: string;
  readonly datacenter?: string;
  readonly readmit?: boolean;
  readonly uses: string;
  readonly ttl: string;
}

export async function create(options: CreateOptions): Promise<void> {
  const token = await connectServer(options).createToken({
    uses: wholeNumber("--uses", options.uses, 1, 10_000),
    ttlMs: duration("--ttl", options.ttl),
    ...(options.node !== undefined && { node: options.node }),
    ...(options.datacenter !== undefined && { datacenter: options.datacenter }),
    ...(options.readmit && { readmits: true }),
  });
  const { usesLeft, expiresAtMs, node, datacenter } = token;
  const nodes = node === undefined ? count(usesLeft, "node") : `node ${node}`;
  const [whom, command] =
    datacenter === undefined
      ? [nodes, "heddle agent --server HOST:8502 --join-token TOKEN"]
      : [`a link from datacenter ${datacenter}`, "heddle link add NAME --server HOST:8502 --token TOKEN"];
  printSecret(
    options,
    token,
    `The token admits ${whom} until ${timeOf(expiresAtMs)}. It is shown only once:\n  ${command}\nThe server must listen for other hosts, for example with \`grpc: 0.0.0.0:8502\`.`,
  );
}

export async function list(options: RemoteOptions): Promise<void> {
  const tokens = await connectServer(options).tokens();
  print(options, tokens, () =>
    table(
      ["ID", "NODE", "USES LEFT", "UNTIL"],
      tokens.map(({ id, node, datacenter, readmits, usesLeft, expiresAtMs }) => [
        id,
        node ??
          (datacenter && `datacenter ${datacenter}`) ??
          (readmits ? "any, including known nodes" : "any"),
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
