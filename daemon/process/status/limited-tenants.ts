/** Tells which of the clients that this process has recently limited belong to tenants. It never shows a secret. */
import { type RightsSource, secretOfClient } from "../../../api/index.ts";
import { type Clock, waitInBackground } from "../../../base/clock/index.ts";
import type { OwnedProblem } from "../../../base/problems/index.ts";
import { limitedClients } from "../../../base/queue/index.ts";
import type { Tenancy } from "../../../base/tenancy/index.ts";

/** An agent may have to ask its server for the rights of a token. */
const rightsWaitMs = 1000;

interface Lookups {
  readonly rightsOf: RightsSource;
  /** Only a server gets requests that a node has forwarded. */
  readonly tenantOfNode?: (node: string) => string | undefined;
}

/** An entry reads `10.60.0.5 (DNS connections)`. A token appears with the start of its ID, as in lists. */
export async function limitedOfTenants(
  clock: Clock,
  tenancy: Tenancy,
  { rightsOf, tenantOfNode }: Lookups,
): Promise<OwnedProblem[]> {
  const identify = async (client: string): Promise<readonly [tenant: string | undefined, name: string]> => {
    const secret = secretOfClient(client);
    if (secret === undefined) {
      const [address = "", node] = client.split(" on node ");
      const tenant = tenancy.ofAddress(address);
      // A tenant's machine could name any address as that of its client.
      const machineOf = node === undefined ? undefined : tenantOfNode?.(node);
      return [(machineOf ?? tenant) === tenant ? tenant : undefined, address];
    }
    const asking = Promise.resolve(secret)
      .then(rightsOf)
      .catch(() => undefined);
    const rights = await waitInBackground(clock, rightsWaitMs, asking);
    return [rights?.tenant, `token ${rights?.spec.accessor.slice(0, 8)}`];
  };
  return Promise.all(
    limitedClients(clock, Number.POSITIVE_INFINITY).map(async ({ client, what }) => {
      const [tenant, name] = await identify(client);
      return { code: "client-limited" as const, tenant, entry: `${name} (${what})` };
    }),
  );
}
