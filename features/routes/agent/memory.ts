/** The decisions about routes that outlast the process, in the agent's journal. */
import type { Cidr } from "../../../base/addr/index.ts";
import type { Exits } from "./exits.ts";
import type { RetiredRoute } from "./routing.ts";

export const memoryKey = "routes";

export interface Memory {
  readonly chosen: readonly (readonly [Cidr, string])[];
  readonly specific: Exits["specific"];
  /** The routes that may have flows, which must end if a route is removed while the agent is down. */
  readonly former: readonly RetiredRoute[];
}
