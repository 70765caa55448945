/**
 * Moves an agent away from a server that has far more agents than its share, as after a rolling restart.
 *
 * Always holds: the agent moves only to a server that has just answered, and never while a write or a stream is in progress.
 * The agents of a server take their turns at random times, and the server withdraws its request within seconds. A server
 * therefore loses at most its surplus and a few agents more, at an even pace.
 */
import { type ControlClient, isSocket } from "../../../control/index.ts";
import type { KnownServers } from "../connection/known-servers.ts";

export interface RebalancingOptions {
  readonly client: Pick<ControlClient, "state" | "isBusy" | "moveTo">;
  readonly known: Pick<KnownServers, "lessCrowded">;
  /** Resolves when a server of this fabric has answered at the address. */
  readonly reach: (address: string) => Promise<void>;
}

/** Takes one turn. An agent that uses the socket of its own host's server stays there. */
export async function leaveCrowdedServer({ client, known, reach }: RebalancingOptions): Promise<void> {
  const { connected, address, welcome } = client.state;
  const target = connected && !isSocket(address) ? known.lessCrowded(address) : undefined;
  if (target === undefined) return;
  try {
    await reach(target);
  } catch {
    return;
  }
  const isSameSession = client.state.connected && client.state.welcome === welcome;
  if (isSameSession && !client.isBusy)
    client.moveTo(target, `server ${address} has more than its share of agents`);
}
