/**
 * Asks each configured agent of Consul for its leader. If Consul has more servers than there are addresses, such as
 * behind a local client agent, the members are its servers instead. Their state is then that of the service `consul`,
 * which the store's token may be unable to read.
 *
 * Consul's autopilot removes a dead server within seconds. It stays expected here until another one replaces it.
 */
import type Consul from "consul";
import type { StoreMember } from "../store.ts";
import type { ConsulAgent } from "./consul-api.ts";

interface ServerInstance {
  readonly Node: { readonly Address: string };
  readonly Checks: readonly { readonly CheckID: string; readonly Status: string }[];
}

export class MemberProbe {
  readonly #agents: readonly Pick<ConsulAgent, "address" | "client">[];
  /** Consul's servers, including those that it removed without a replacement. */
  #expected: readonly string[] = [];

  constructor(agents: readonly Pick<ConsulAgent, "address" | "client">[]) {
    this.#agents = agents;
  }

  async members(timeout: number): Promise<readonly StoreMember[]> {
    const agents = this.#agents;
    const probed = await Promise.all(
      agents.map(async ({ address, client }) => ({ address, state: await agentState(client, timeout) })),
    );
    const client = agents.find((_, at) => probed[at]?.state === "answering")?.client;
    const peers = await client?.status.peers({ timeout } as never).catch(() => undefined);
    if (!client || !peers) return probed;
    const missing = Math.max(0, this.#expected.length - peers.length);
    const removed = this.#expected.filter((peer) => !peers.includes(peer)).slice(0, missing);
    this.#expected = [...peers, ...removed];
    if (this.#expected.length <= agents.length) return probed;
    const failing = probed.filter(({ state }) => state !== "answering");
    const servers = [
      ...(await serverStates(client, peers, timeout)),
      ...removed.map((address) => ({ address, state: "silent" as const })),
    ];
    const isListed = (server: StoreMember) =>
      failing.some(({ address }) => hostOf(address) === hostOf(server.address));
    return [...failing, ...servers.filter((server) => !isListed(server))];
  }
}

function agentState(client: Consul, timeout: number): Promise<StoreMember["state"]> {
  return client.status.leader({ timeout } as never).then(
    (leader) => (leader ? "answering" : "leaderless"),
    (error: { readonly isResponse?: boolean }) => (error.isResponse ? "leaderless" : "silent"),
  );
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
