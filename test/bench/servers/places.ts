/**
 * Holds the first agent of a fabric to the server that leads, and the second to a follower. A request at the leader can be
 * twice as fast, and both products choose an agent's server by chance.
 */
import { ApiClient } from "../../../api/index.ts";
import { waitFor } from "../../lab/command.ts";
import type { BenchFabric } from "./fabric.ts";

/** `share` is the part of all agents that has this place among three servers. */
export const places = [
  { name: "leader", agent: 0, other: 1, share: 1 / 3 },
  { name: "follower", agent: 1, other: 0, share: 2 / 3 },
] as const;

export type Place = (typeof places)[number];

/** Resolves when both agents use their servers. A further call follows a new leader. */
export async function holdAgents({
  name,
  servers,
  agents,
  sockets,
  token,
  serverPort,
}: BenchFabric): Promise<void> {
  const api = (agent: Place["agent"]) => new ApiClient({ kind: "unix", path: sockets[agent] }, { token });
  const leader = await waitFor(`the leader of ${name}`, async () => {
    const address = await api(0).json<string>("GET", "/v1/status/leader");
    const found = servers.findIndex((server) => address.startsWith(`${server.address}:`));
    return found < 0 ? undefined : found;
  });
  for (const { agent } of places) {
    const others = servers.filter((_, at) => at !== (leader + agent) % servers.length);
    // A reset also ends the connections that exist.
    const rule = `ip daddr { ${others.map(({ address }) => address).join()} } tcp dport ${serverPort} reject with tcp reset`;
    const table = `table ip hold { chain output { type filter hook output priority 0; ${rule}; }; }`;
    agents[agent].run(["nft", "-f", "-"], { input: `table ip hold\nflush table ip hold\n${table}\n` });
    await waitFor(`${agents[agent].name} to use its server`, () => api(agent).json("GET", "/v1/kv/bench/0"));
  }
}
