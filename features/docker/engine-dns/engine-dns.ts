/** The agent as the name server of a whole Docker Engine: its bridges as clients, and the containers that ask another server. */
import { type ComponentStatus, problemRows } from "../../../api/index.ts";
import { type Ip, isIp, parseIp } from "../../../base/addr/index.ts";
import { type Clock, Runner } from "../../../base/clock/index.ts";
import { readJson, writeJson } from "../../../daemon/agent/index.ts";
import type { AgentOptions, Teardown } from "../../../daemon/process/index.ts";
import type { HostUses } from "../../../host/index.ts";
import { gateway4 } from "../../../overlay/index.ts";
import type { Store } from "../../../store/index.ts";
import { networkOption } from "../driver/network-options.ts";
import type { EngineClient } from "../engine/engine-client.ts";
import type { EngineNetwork } from "../engine/network.ts";
import { furtherServersNote } from "../further-servers.ts";
import { type ContainerFacts, isIpv6Only } from "../registrar/facts.ts";
import { EngineBridges } from "./bridges.ts";
import { configuredServers, watchResolver } from "./engine-process.ts";
import { cutOffFromDns, otherResolvers } from "./other-resolvers.ts";

const bridgesKey = "docker-bridges";

export type EngineDns = Awaited<ReturnType<typeof openEngineDns>>;

export async function openEngineDns(engine: EngineClient, journal: Store, clock: Clock, teardown: Teardown) {
  const bridges = new EngineBridges(clock);
  bridges.chosenNames = (await readJson<readonly string[]>(journal, bridgesKey)) ?? [];
  let known = new Set<string>();
  let lans = new Map<string, string>();
  let unnamed = new Set<string | undefined>();
  let options = new Map<string | undefined, EngineNetwork["options"]>();
  let defaultBridgeId: string | undefined;
  let dockerBridges: NonNullable<HostUses["dockerBridges"]> = [];
  const ending = new AbortController();
  const learner = new Runner({
    action: "read the names of Docker's bridges",
    clock,
    // The row `docker` reports an engine that does not answer.
    hasOwnStatus: true,
    async pass() {
      const networks = await engine.listNetworks(ending.signal);
      const names = networks.flatMap(({ bridgeName }) => bridgeName ?? []).sort();
      if (names.join() !== bridges.chosenNames.join()) {
        bridges.chosenNames = names;
        await writeJson(journal, bridgesKey, names);
      }
      lans = new Map(networks.flatMap(({ id, lanName }) => (lanName ? [[id, lanName] as const] : [])));
      defaultBridgeId = networks.find(({ isDefaultBridge }) => isDefaultBridge)?.id;
      dockerBridges = networks.flatMap(({ id, name = id, driver, bridgeName, isDefaultBridge }) =>
        driver === "bridge" && !isDefaultBridge
          ? { link: bridgeName ?? `br-${id.slice(0, 12)}`, network: name }
          : [],
      );
      unnamed = new Set(
        networks
          .filter(({ composeOptions }) => composeOptions && !composeOptions[networkOption])
          .map(({ name }) => name),
      );
      options = new Map(networks.map((each) => [each.name, each.options]));
      known = new Set(networks.map(({ id }) => id));
    },
  });
  teardown.add("Docker's bridges", () => {
    ending.abort();
    return learner.close();
  });
  /** Absent until the engine is reached or its containers ask, so that a host without Docker pays nothing. */
  let setting: ReturnType<typeof watchResolver> | undefined;
  const isServing = () => ["heddle", "pending"].includes(setting?.()?.resolver ?? "");
  let lastServers: readonly string[] | undefined;
  /** Running containers keep their servers while the engine is stopped, or its file has a mistake. */
  const further = () => {
    lastServers = setting?.()?.servers ?? lastServers ?? configuredServers();
    const [first, ...others] = lastServers;
    return first === gateway4 ? others.filter((each) => each !== gateway4 && isIp(each)).map(parseIp) : [];
  };
  return {
    bridges,
    guests: {
      has: (client: Ip) => bridges.has(client),
      subnets: () => bridges.subnets(),
      servers() {
        // At a boot, containers ask before the engine serves its API.
        setting ??= watchResolver(clock);
        return further();
      },
    },
    isServing,
    /** Returns true for a Docker network of Compose that names no network of the fabric. */
    isUnnamed: (dockerNetwork: string) => unnamed.has(dockerNetwork),
    /** Returns the values of `-o`. */
    optionsOf: (dockerNetwork: string) => options.get(dockerNetwork) ?? {},
    /** Call it without an ID after each new connection to the engine. */
    noteNetwork(id?: string): void {
      bridges.noteJoin();
      if (id === undefined) setting = watchResolver(clock);
      if (id === undefined || !known.has(id)) learner.request();
    },
    /** Call it after the creation or removal of a network. */
    noteNetworks: () => learner.request(),
    /** Returns what the host's checks need to know about the engine. */
    hostUses({ upstream, forwardZones }: Pick<AgentOptions, "upstream" | "forwardZones">): Partial<HostUses> {
      const ofBridges = dockerBridges.length > 0 && { dockerBridges };
      if (!isServing()) return { ...ofBridges };
      const ofZones = forwardZones.flatMap(({ servers }) => servers.map(({ address }) => address));
      return {
        ...ofBridges,
        dnsLinks: bridges.list(),
        engineDns: {
          further: further(),
          ofZones,
          ...(upstream && { upstream: upstream.map(({ address }) => address) }),
        },
      };
    },
    rows(containers: readonly ContainerFacts[], spansHosts: (network: string) => boolean): ComponentStatus[] {
      if (containers.length === 0) return [];
      const cutOff = lans.size > 0 && isServing() ? cutOffFromDns(containers, lans) : undefined;
      const { resolver, servers = [] } = setting?.() ?? {};
      // The row `docker differences` reports the others, which no other resolver would help.
      const withIpv4 = containers.filter((each) => !isIpv6Only(each));
      const { finding, note } = otherResolvers(withIpv4, resolver, spansHosts);
      if (finding || cutOff) return problemRows("docker dns", [finding ?? [], cutOff ?? []].flat());
      const musl = resolver === "heddle" && furtherServersNote(containers, servers, defaultBridgeId);
      const summary = [note, musl].filter(Boolean).join(". Also, ");
      return summary ? [{ name: "docker dns", state: "ok", summary }] : [];
    },
  };
}
