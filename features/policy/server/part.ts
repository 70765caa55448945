/** The part behind the API's routes for network policies. Its value loads the code that writes them. */
import { count } from "../../../base/text/index.ts";
import {
  levelPart,
  poolsPart,
  recordMigration,
  registryPart,
  serverPart,
  storePart,
} from "../../../daemon/server/index.ts";
import { withoutSubstitute } from "../../../policy/index.ts";
import { networkPoliciesPrefix } from "../../../registry/index.ts";
import type { StoredPolicies } from "./stored-policies.ts";

export const policyPart = serverPart({
  name: "policies",
  needs: { storage: storePart, catalog: registryPart, plan: poolsPart, level: levelPart },
  open(
    { options: { clusters }, clock },
    { storage: { store }, catalog: { registry, writer }, plan: { pools }, level },
  ) {
    let opened: Promise<StoredPolicies> | undefined;
    const policies = () =>
      (opened ??= import("./stored-policies.ts").then(({ storedPolicies }) =>
        storedPolicies({ store, registry, writer, pools, clock, level, clusters }),
      ));
    return {
      value: policies,
      migrations: [
        recordMigration(store, {
          prefix: networkPoliciesPrefix,
          rewrite: withoutSubstitute,
          describe: (records) =>
            `Remove the substitutes for older releases from ${count(records, "stored policy", "stored policies")}; their effect stays the same.`,
        }),
      ],
      changePolicies: async (change) => (await policies()).changePolicies(change, true),
      operations: async () => (await import("./routes.ts")).policyOperations(await policies()),
    };
  },
});
