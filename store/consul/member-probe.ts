/**
 * Asks each configured agent of Consul for its leader. If Consul has more servers than there are addresses, such as
 * behind a local client agent, the members are its servers instead. Their state is then that of the service `consul`,
 * which the store's token may be unable to read.
 */
import type Consul from "consul";
import type { StoreMember } from "../store.ts";
import type { ConsulAgent } from "./consul-api.ts";

interface ServerInstance {
  readonly Node: { readonly Address: string };
  readonly Checks: readonly { readonly CheckID: string; readonly Status: string }[];
}

export async function probeMembers(
  agents: readonly ConsulAgent[],
  timeout: number,
): Promise<readonly StoreMember[]> {
  const stateOf = ({ client }: ConsulAgent): Promise<StoreMember["state"]> =>
    client.status.leader({ timeout } as never).then(
      (leader) => (leader ? "answering" : "leaderless"),
      (error: { readonly isResponse?: boolean }) => (error.isResponse ? "leaderless" : "silent"),
    );
  const probed = await Promise.all(
    agents.map(async (agent) => ({ address: agent.address, state: await stateOf(agent) })),
  );
  const working = agents.find((_, at) => probed[at]?.state === "answering");
  const peers = (await working?.client.status.peers({ timeout } as never).catch(() => undefined)) ?? [];
  if (!working || peers.length <= agents.length) return probed;
  const failing = probed.filter(({ state }) => state !== "answering");
  const others = peers.filter((peer) => !failing.some(({ address }) => hostOf(address) === hostOf(peer)));
  return [...failing, ...(await serverStates(working.client, others, timeout))];
}

async function serverStates(
  client: Consul,
  peers: readonly string[],
  timeout: number,
): Promise<StoreMember[]> {
  const asking = client.health.service({ service: "consul", timeout } as { service: string });
  const instances = (await asking.catch(() => [])) as readonly ServerInstance[];
  return peers.map((address) => {
    const instance = instances.find(({ Node }) => Node.Address === hostOf(address));
    if (!instance) return { address, state: "unobserved" };
    const isDown = instance.Checks.some(
      ({ CheckID, Status }) => CheckID === "serfHealth" && Status !== "passing",
    );
    return { address, state: isDown ? "silent" : "answering" };
  });
}

function hostOf(address: string): string {
  return address.replace(/^\[|\]?:\d+$/g, "");
}
