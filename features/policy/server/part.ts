/** The part behind the API's routes for network policies. Its value loads the code that writes them. */
import { poolsPart, registryPart, serverPart, storePart } from "../../../daemon/server/index.ts";
import type { StoredPolicies } from "./stored-policies.ts";

export const policyPart = serverPart({
  name: "policies",
  needs: { storage: storePart, catalog: registryPart, plan: poolsPart },
  open(
    { options: { clusters }, clock },
    { storage: { store }, catalog: { registry, writer }, plan: { pools } },
  ) {
    let opened: Promise<StoredPolicies> | undefined;
    const policies = () =>
      (opened ??= import("./stored-policies.ts").then(({ storedPolicies }) =>
        storedPolicies({ store, registry, writer, pools, clock, clusters }),
      ));
    return {
      value: policies,
      changePolicies: async (change) => (await policies()).changePolicies(change),
      operations: async () => (await import("./routes.ts")).policyOperations(await policies()),
    };
  },
});
