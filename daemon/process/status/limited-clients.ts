/** The row `clients`, which names the clients that a shared limit has recently refused. It never shows a secret. */
import { hash } from "node:crypto";
import { type ComponentStatus, problemRows, type RightsSource, secretOfClient } from "../../../api/index.ts";
import { type Clock, waitInBackground } from "../../../base/clock/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { limitedClients } from "../../../base/queue/index.ts";

/** An agent may have to ask its server for the accessor of a token. */
const accessorWaitMs = 1000;

export async function limitedClientsRows(clock: Clock, rightsOf: RightsSource): Promise<ComponentStatus[]> {
  const nameOf = async (client: string) => {
    const secret = secretOfClient(client);
    if (secret === undefined) return client;
    const asking = Promise.resolve(secret)
      .then(rightsOf)
      .catch(() => undefined);
    const accessor = (await waitInBackground(clock, accessorWaitMs, asking))?.spec.accessor;
    return accessor ? `token ${accessor}` : `the token with SHA-256 ${hash("sha256", secret).slice(0, 8)}…`;
  };
  const refusals = Map.groupBy(limitedClients(clock), ({ client }) => client);
  const problems = await Promise.all(
    [...refusals].map(
      async ([client, limits]): Promise<Problem> => ({
        code: "client-limited",
        summary: `${await nameOf(client)} exceeds its share of ${limits.map(({ what }) => what).join(" and of ")}, so some are refused`,
        fix: "stop that client, or let it send fewer at a time",
      }),
    ),
  );
  return problemRows(
    "clients",
    problems.toSorted((a, b) => a.summary.localeCompare(b.summary)),
  );
}
