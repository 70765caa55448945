/** The duties that the elected server performs for each cluster. This file is loaded only with `--kubernetes`. */
import type { Duty, DutyContext } from "./duty.ts";
import { copyPolicies } from "./policy-copy.ts";

export const clusterDuties: readonly ((context: DutyContext) => Duty)[] = [
  // One duty per line.
  copyPolicies,
];
