/** The decisions about routes that outlast the process, in the agent's journal. */
import type { Cidr } from "../../../base/addr/index.ts";
import type { Exits } from "./exits.ts";
import type { RetiredRoute } from "./routing.ts";

export const memoryKey = "routes";
/** Has the connections that leave by this gateway. They change often, so they are apart. */
export const connectionsKey = "route-connections";

export interface Memory {
  readonly chosen: readonly (readonly [Cidr, string])[];
  /** Absent in 0.10.0, whose gateways used their own exit and named their spare in `chosen`. */
  readonly namesSelf?: true;
  /** The ranges whose packets pass a firewall that seems to block them. */
  readonly passing?: readonly Cidr[];
  readonly specific: Exits["specific"];
  /** The routes that may have flows, which must end if a route is removed while the agent is down. */
  readonly former: readonly RetiredRoute[];
}
