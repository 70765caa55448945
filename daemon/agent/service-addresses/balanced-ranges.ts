/** The service addresses of a node, as its data plane uses them. */

import type { ComponentStatus } from "../../../api/index.ts";
import type { Cidr } from "../../../base/addr/index.ts";
import type { SharedRange } from "../../../host/index.ts";
import type { NodeDesired } from "../../../overlay/index.ts";

/** The service addresses that this node balances: service-addresses.ts. */
export interface BalancedRanges {
  /** The same object until they change. */
  readonly ranges: readonly Cidr[];
  /** Called after each change of networks, of other nodes or of the node's addresses. */
  placeAt(place: Pick<NodeDesired, "networks" | "self" | "remotes">): void;
  /** Sets the parts of the ranges that this host uses itself. */
  share(ranges: readonly SharedRange[]): void;
  /** Nothing in the kernel may change before. */
  start(): void;
  components(): readonly ComponentStatus[];
}
