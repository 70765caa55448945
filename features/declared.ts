/** The list of the features' declarations. Every command loads it, so a `declared.ts` imports only from `base`. */

export { declared as addresses } from "./addresses/declared.ts";
export { declared as bgp } from "./bgp/declared.ts";
export { declared as conntrack } from "./conntrack/declared.ts";
export { declared as consulMove } from "./consul-move/declared.ts";
export { declared as docker } from "./docker/declared.ts";
export { declared as egressNames } from "./egress-names/declared.ts";
export { declared as fabricStatus } from "./fabric-status/declared.ts";
export { declared as fastPath } from "./fast-path/declared.ts";
export { declared as flowLog } from "./flow-log/declared.ts";
export { declared as kubernetes } from "./kubernetes/declared.ts";
export { declared as paths } from "./paths/declared.ts";
export { declared as peers } from "./peers/declared.ts";
export { declared as policy } from "./policy/declared.ts";
export { declared as routes } from "./routes/declared.ts";
export { declared as sets } from "./sets/declared.ts";
export { declared as tenants } from "./tenants/declared.ts";
export { declared as trace } from "./trace/declared.ts";
export { declared as upgrade } from "./upgrade/declared.ts";
export { declared as wireguard } from "./wireguard/declared.ts";
