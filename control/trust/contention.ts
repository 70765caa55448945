/** Writes of trust records compare revisions, and are repeated when another writer was faster. */
import { FabricError } from "../../base/errors/index.ts";

export const triesMax = 16;

export function contended(action: string): FabricError {
  return new FabricError(
    "CONTROL_UNAVAILABLE",
    `${action}: concurrent changes prevented every attempt; try again`,
  );
}
