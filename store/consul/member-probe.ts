/**
 * Asks each configured agent of Consul for its leader. If Consul has more servers than there are addresses, such as
 * behind a local client agent, the members are its servers instead. Their state is then that of the service `consul`,
 * which the store's token may be unable to read.
 *
 * Consul's autopilot removes a dead server within seconds. It stays expected here until another one replaces it.
 */
import type { StoreMember } from "../store.ts";
import { type ConsulAgent, ConsulRefusal } from "./consul-agent.ts";

type Agent = Pick<ConsulAgent, "address" | "ask" | "leader">;

interface ServerInstance {
  readonly Node: { readonly Address: string };
  readonly Checks: readonly { readonly CheckID: string; readonly Status: string }[];
}

export class MemberProbe {
  readonly #agents: readonly Agent[];
  /** Consul's servers, including those that it removed without a replacement. */
  #expected: readonly string[] = [];

  constructor(agents: readonly Agent[]) {
    this.#agents = agents;
  }

  async members(timeoutMs: number): Promise<readonly StoreMember[]> {
    const agents = this.#agents;
    const probed = await Promise.all(
      agents.map(async (agent) => ({ address: agent.address, state: await agentState(agent, timeoutMs) })),
    );
    const agent = agents.find((_, at) => probed[at]?.state === "answering");
    const peers = agent && (await listOf<string>(agent, "status/peers", timeoutMs));
    if (!agent || !peers) return probed;
    const missing = Math.max(0, this.#expected.length - peers.length);
    const removed = this.#expected.filter((peer) => !peers.includes(peer)).slice(0, missing);
    this.#expected = [...peers, ...removed];
    if (this.#expected.length <= agents.length) return probed;
    const failing = probed.filter(({ state }) => state !== "answering");
    const servers = [
      ...(await serverStates(agent, peers, timeoutMs)),
      ...removed.map((address) => ({ address, state: "silent" as const })),
    ];
    const isListed = (server: StoreMember) =>
      failing.some(({ address }) => hostOf(address) === hostOf(server.address));
    return [...failing, ...servers.filter((server) => !isListed(server))];
  }
}

function agentState(agent: Agent, timeoutMs: number): Promise<StoreMember["state"]> {
  return agent.leader(timeoutMs).then(
    (leader) => (leader ? "answering" : "leaderless"),
    (error: unknown) => (error instanceof ConsulRefusal ? "leaderless" : "silent"),
  );
}

async function listOf<Item>(agent: Agent, path: string, timeoutMs: number) {
  return (await agent.ask<readonly Item[]>({ path, timeoutMs }).catch(() => undefined))?.json;
}

async function serverStates(
  agent: Agent,
  peers: readonly string[],
  timeoutMs: number,
): Promise<StoreMember[]> {
  const instances = (await listOf<ServerInstance>(agent, "health/service/consul", timeoutMs)) ?? [];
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
