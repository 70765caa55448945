/** For commands that end sets as a side effect, and warn of it. */

import { isFabricError } from "../../base/errors/index.ts";
import type { SetSummary } from "../../features/index.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";

const listTimeoutMs = 3000;

/** Returns no names if the server is unreachable or refuses: a warning must not stop its command. */
export async function storedSetNames(options: RemoteOptions): Promise<readonly string[]> {
  try {
    const client = connect({ ...options, timeoutMs: listTimeoutMs });
    return (await client.json<readonly SetSummary[]>("GET", "/v1/heddle/sets")).map(({ name }) => name);
  } catch (error) {
    if (!isFabricError(error)) throw error;
    return [];
  }
}
