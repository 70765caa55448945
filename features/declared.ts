/**
 * The list of the features' declarations. It adds their errors and problems to the registries of `base`, and their codes to the
 * types there, so no lower layer imports a feature. Every command loads it, so a `declared.ts` imports only from `base`.
 */
import { declareErrors } from "../base/errors/index.ts";
import { declareProblems } from "../base/problems/index.ts";
import { declared as bgp } from "./bgp/declared.ts";
import { declared as conntrack } from "./conntrack/declared.ts";
import { declared as conntrackRoom } from "./conntrack-room/declared.ts";
import { declared as consulMove } from "./consul-move/declared.ts";
import { declared as docker } from "./docker/declared.ts";
import { declared as egressNames } from "./egress-names/declared.ts";
import { declared as fabricStatus } from "./fabric-status/declared.ts";
import { declared as fastPath } from "./fast-path/declared.ts";
import { declared as flowLog } from "./flow-log/declared.ts";
import { declared as kubernetes } from "./kubernetes/declared.ts";
import { declared as paths } from "./paths/declared.ts";
import { declared as peers } from "./peers/declared.ts";
import { declared as podman } from "./podman/declared.ts";
import { declared as policy } from "./policy/declared.ts";
import { declared as publicAddresses } from "./public-addresses/declared.ts";
import { declared as routes } from "./routes/declared.ts";
import { declared as serviceAddresses } from "./service-addresses/declared.ts";
import { declared as sets } from "./sets/declared.ts";
import { declared as tenants } from "./tenants/declared.ts";
import { declared as trace } from "./trace/declared.ts";
import { declared as upgrade } from "./upgrade/declared.ts";
import { declared as wireguard } from "./wireguard/declared.ts";

const features = [
  bgp,
  conntrack,
  conntrackRoom,
  consulMove,
  docker,
  egressNames,
  fabricStatus,
  fastPath,
  flowLog,
  kubernetes,
  paths,
  peers,
  podman,
  policy,
  publicAddresses,
  routes,
  serviceAddresses,
  sets,
  tenants,
  trace,
  upgrade,
  wireguard,
] as const;

type Codes<Key extends string, Feature = (typeof features)[number]> =
  Feature extends Record<Key, infer Section> ? keyof Section : never;

declare module "../base/errors/index.ts" {
  interface FeatureErrors extends Record<Codes<"errors">, true> {}
}

declare module "../base/problems/index.ts" {
  interface FeatureProblems extends Record<Codes<"problems">, true> {}
}

/** Every process calls it before its first command or request. */
export function declareFeatures(): void {
  for (const feature of features) {
    if ("errors" in feature) declareErrors(feature.errors);
    if ("problems" in feature) declareProblems(feature.problems);
  }
}
