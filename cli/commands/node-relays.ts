/** `heddle node relays`: shows or restricts the relays, through a server's socket. */
import type { Relays } from "../../api/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { connectServer } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";

interface RelayOptions extends RemoteOptions {
  readonly only?: readonly string[];
  readonly none?: boolean;
  readonly any?: boolean;
}

const path = "/v1/heddle/relays";

export async function relays(options: RelayOptions): Promise<void> {
  const { only, none, any } = options;
  if ([only, none, any].filter(Boolean).length > 1)
    throw new FabricError(
      "CLI_USAGE",
      "restrict relays: --only, --none and --any exclude each other; give one",
    );
  const client = connectServer(options);
  const result = await (only || none
    ? client.json<Relays>("PUT", path, { allowed: only ?? [] })
    : client.json<Relays>(any ? "DELETE" : "GET", path));
  print(options, result, () => describe(result));
}

function describe({ allowed, relays: active, refused }: Relays): string {
  const names = (nodes: readonly string[]) => nodes.join(" ") || "none";
  return [
    `allowed: ${allowed ? names(allowed) : "any node that starts with --relay; restrict it with --only"}`,
    `relays:  ${names(active)}`,
    ...(refused.length > 0 ? [`refused: ${names(refused)}`] : []),
  ].join("\n");
}
