/**
 * The clients that a shared limit (shares.ts) has recently refused, for `heddle status`. They are kept by clock, because
 * every limit gets the clock of the agent or server to which it belongs.
 */
interface Clock {
  monotonicMs(): number;
}

/** Time after its last refusal for which `heddle status` names a client. */
export const limitedShownMs = 30_000;
/** Clients that are remembered per limit; the one refused longest ago is dropped. */
const clientsMax = 32;

/** The time of the last refusal, by limit and client. */
const refusals = new WeakMap<Clock, Map<string, Map<string, number>>>();

/** Returns the option `onLimited` of a limit. @param what the things that it counts, such as `blocking queries` */
export function noteLimited(clock: Clock, what: string): (client: string) => void {
  return (client) => {
    const limits = refusals.get(clock) ?? new Map<string, Map<string, number>>();
    const clients = limits.get(what) ?? new Map<string, number>();
    refusals.set(clock, limits.set(what, clients));
    clients.delete(client);
    clients.set(client, clock.monotonicMs());
    const [oldest = ""] = clients.keys();
    if (clients.size > clientsMax) clients.delete(oldest);
  };
}

/** A client may contain the secret of a token, so it must not be shown as it is. */
export function limitedClients(
  clock: Clock,
  latestMax = 4,
): { readonly what: string; readonly client: string }[] {
  const sinceMs = clock.monotonicMs() - limitedShownMs;
  return [...(refusals.get(clock) ?? [])].flatMap(([what, clients]) => {
    for (const [client, atMs] of clients) if (atMs <= sinceMs) clients.delete(client);
    return [...clients.keys()].slice(-latestMax).map((client) => ({ what, client }));
  });
}
