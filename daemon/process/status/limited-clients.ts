/** Names the clients that a shared limit has recently refused, for the row `clients` and for their tenants. It never shows a secret. */
import { hash } from "node:crypto";
import { type ComponentStatus, problemRows, type RightsSource, secretOfClient } from "../../../api/index.ts";
import { type Clock, waitInBackground } from "../../../base/clock/index.ts";
import type { OwnedProblem } from "../../../base/problems/index.ts";
import { limitedClients } from "../../../base/queue/index.ts";
import type { Tenancy } from "../../../base/tenancy/index.ts";

/** An agent may have to ask its server for the rights of a token. */
const rightsWaitMs = 1000;

function rightsInTime(clock: Clock, rightsOf: RightsSource, secret: string) {
  const asking = Promise.resolve(secret).then(rightsOf);
  return waitInBackground(
    clock,
    rightsWaitMs,
    asking.catch(() => undefined),
  );
}

export async function limitedClientsRows(clock: Clock, rightsOf: RightsSource): Promise<ComponentStatus[]> {
  const nameOf = async (client: string) => {
    const secret = secretOfClient(client);
    if (secret === undefined) return client;
    const accessor = (await rightsInTime(clock, rightsOf, secret))?.spec.accessor;
    return accessor ? `token ${accessor}` : `the token with SHA-256 ${hash("sha256", secret).slice(0, 8)}…`;
  };
  const refusals = Map.groupBy(limitedClients(clock), ({ client }) => client);
  const named = await Promise.all(
    [...refusals].map(async ([client, limits]) => ({
      client: await nameOf(client),
      limits: limits.map(({ what }) => what),
    })),
  );
  named.sort((a, b) => a.client.localeCompare(b.client));
  return problemRows(
    "clients",
    named.map((facts) => ({ code: "client-limited", facts })),
  );
}

/**
 * An entry reads `10.60.0.5 (DNS connections)`. A token appears with the start of its ID, as in lists.
 * @param tenantOfNode for a server, which gets requests that a node has forwarded
 */
export function limitedOfTenants(
  clock: Clock,
  rightsOf: RightsSource,
  tenancy: Tenancy,
  tenantOfNode?: (node: string) => string | undefined,
): Promise<OwnedProblem[]> {
  const identify = async (client: string): Promise<readonly [tenant: string | undefined, name: string]> => {
    const secret = secretOfClient(client);
    if (secret !== undefined) {
      const rights = await rightsInTime(clock, rightsOf, secret);
      return [rights?.tenant, `token ${rights?.spec.accessor.slice(0, 8)}`];
    }
    const [address = "", node] = client.split(" on node ");
    const tenant = tenancy.ofAddress(address);
    // A tenant's machine could name any address as that of its client.
    const machineOf = node === undefined ? undefined : tenantOfNode?.(node);
    return [(machineOf ?? tenant) === tenant ? tenant : undefined, address];
  };
  return Promise.all(
    limitedClients(clock, Number.POSITIVE_INFINITY).map(async ({ client, what }) => {
      const [tenant, name] = await identify(client);
      return { code: "client-limited" as const, tenant, entry: `${name} (${what})` };
    }),
  );
}
