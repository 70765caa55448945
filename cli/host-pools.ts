/** Keeps a command from adding a pool that would cut this host off from a part of its own network. */
import { cidrOverlaps, parseCidr } from "../base/addr/index.ts";
import { FabricError } from "../base/errors/index.ts";
import { poolWarnings } from "../daemon/index.ts";
import { connect } from "./connection.ts";
import type { RemoteOptions } from "./options.ts";

/** With `--http`, this host need not be one of the fabric. @throws CLI_USAGE */
export async function assertPoolsUnused(
  action: string,
  pools: readonly string[],
  options: RemoteOptions & { readonly force?: boolean },
): Promise<void> {
  if (options.http !== undefined || options.force) return;
  const used = pools.filter((pool) => poolWarnings([pool]).length > 0);
  if (used.length === 0) return;
  // The routes into the pool of a network are Heddle's own. The server refuses such a pool, and names that network.
  const taken = (await connect(options).networks()).flatMap((network) => network.pools);
  const free = used.filter((pool) => !taken.some(({ cidr }) => cidrOverlaps(cidr, parseCidr(pool))));
  const overlaps = poolWarnings(free);
  if (overlaps.length > 0)
    throw new FabricError("CLI_USAGE", `${action}: ${overlaps.join("; ")}; in that case, add --force`);
}
