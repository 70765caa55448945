/** The part behind the API's routes for network policies. */
import { poolsPart, registryPart, serverPart, storePart } from "../../../daemon/server/index.ts";
import { storedPolicies } from "./stored-policies.ts";

export const policyPart = serverPart({
  name: "policies",
  needs: { storage: storePart, catalog: registryPart, plan: poolsPart },
  open({ options: { clusters }, clock }, { storage: { store }, catalog: { registry }, plan: { pools } }) {
    const policies = storedPolicies({ store, registry, pools, clock, clusters });
    return {
      value: policies,
      changePolicies: policies.changePolicies,
      operations: async () => (await import("./routes.ts")).policyOperations(policies),
    };
  },
});
