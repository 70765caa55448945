/** Docker's parts: what the journal knows about its containers, their registration, and the network driver. */
import { join } from "node:path";
import { Listeners } from "../../base/listeners/index.ts";
import {
  agentPart,
  catalogPart,
  connectionPart,
  containerNamesPart,
  dataplanePart,
  dnsPart,
  journalPart,
  nodePart,
  registrationsPart,
  tenantServicesPart,
  underlayPart,
} from "../../daemon/agent/index.ts";
import { dockerSocket } from "../../daemon/process/index.ts";
import type { NetworkRecord } from "../../ipam/index.ts";
import { containerRoutesPart } from "../container-routes/part.ts";
import { openServicesPart } from "../open-access/agent/part.ts";
import { type FollowedContainers, followContainers } from "./containers.ts";
import { declared } from "./declared.ts";
import { openDockerNetwork } from "./docker-network.ts";
import { openEngineDns } from "./engine-dns/engine-dns.ts";
import { enginePart } from "./engine-part.ts";
import { openOwnDns } from "./own-dns/own-dns.ts";
import { rememberedSockets } from "./plugin-socket.ts";
import { DockerLabels } from "./registrar/docker-labels.ts";
import type { ContainerFacts } from "./registrar/facts.ts";
import { markProcess } from "./registrar/process-watch.ts";
import type { EngineChange } from "./registrar/registrar.ts";

/** Has the labels of the containers, for network policies, and the engine's bridges, for DNS. */
export const containersPart = agentPart({
  name: "docker-facts",
  needs: { journal: journalPart, engine: enginePart },
  async open({ options, clock, log, teardown }, { journal, engine }) {
    const labels = await DockerLabels.open(journal, (error) => log.warn({ error }, "store labels"));
    const dns = engine && (await openEngineDns(engine, journal, clock, teardown));
    const hostUses = () => dns?.hostUses(options) ?? {};
    return { value: { labels, dns }, containerLabels: labels, ...(dns && { guests: dns.guests, hostUses }) };
  },
});

export const dockerDriverPart = agentPart({
  name: "docker-driver",
  needs: {
    node: nodePart,
    journal: journalPart,
    engine: enginePart,
    connection: connectionPart,
    dataplane: dataplanePart,
  },
  async open({ options, kernel, clock, log, teardown }, { node, journal, engine, connection, dataplane }) {
    const docker = await openDockerNetwork({
      node: node.name,
      dataplane,
      client: connection.client,
      failover: connection.failover,
      fabric: connection.fabric,
      kernel,
      journal,
      clock,
      runDir: options.runDir,
      engine,
      log,
      graceMs: options.dockerGraceMs,
      limits: options.limits?.endpoints,
      ...(options.dockerPluginDir !== undefined && { pluginDir: options.dockerPluginDir }),
    });
    return {
      value: {
        records: docker.records,
        noteNames: docker.noteNames,
        noteEngine: () => docker.noteEngine(),
      },
      published: () => docker.published(),
      serve: () => docker.serve(teardown),
      status: () => [docker.component()],
      tenantProblems: docker.tenantProblems,
    };
  },
  purge: async ({ runDir, journal }) => ({
    files: [join(runDir, dockerSocket), ...(journal ? await rememberedSockets(journal) : [])],
  }),
});

export const registrarPart = agentPart({
  name: "docker",
  declared,
  needs: {
    node: nodePart,
    underlay: underlayPart,
    facts: containersPart,
    driver: dockerDriverPart,
    engine: enginePart,
    registrations: registrationsPart,
    dataplane: dataplanePart,
    names: containerNamesPart,
    catalog: catalogPart,
    journal: journalPart,
    dnsService: dnsPart,
    tenants: tenantServicesPart,
    open: openServicesPart,
    routes: containerRoutesPart,
  },
  async open({ options, kernel, clock, log, teardown, parts }, needed) {
    const { node, underlay, facts, engine, registrations, dataplane, names } = needed;
    const { labels, dns } = facts;
    const changes = new Listeners<[EngineChange]>();
    if (!engine || !dns)
      return {
        value: { running: (): readonly ContainerFacts[] => [], isConnected: (): boolean => false, changes },
      };
    let containers: FollowedContainers | undefined;
    const ownDns = await openOwnDns(
      {
        kernel,
        clock,
        engine,
        graceMs: options.dockerGraceMs,
        containers: () => containers?.running(),
        isVisible: ({ pid, id }) => markProcess(pid, id) !== undefined,
        answer: (query, client) => needed.dnsService.answerForContainer(query, client),
        onFailure: (error) =>
          log.warn({ error }, "docker: divert the queries of containers with their own dns"),
      },
      needed.journal,
      teardown,
    );
    containers = await followContainers(
      {
        engine,
        kernel,
        node: node.name,
        nodeAddress: () => underlay.addresses[0],
        registry: registrations.backend,
        ipam: dataplane.ipam,
        cutOff: dataplane.endpoints.cutOff,
        clock,
        labels,
        names,
        onNames: needed.driver.noteNames,
        onEngine: needed.driver.noteEngine,
        onChange(change) {
          if (change === "networks") dns.noteNetworks();
          changes.notify(change);
        },
        dns,
        ownDns,
        routes: needed.routes,
        spansHosts: (network) =>
          !isOnlyInSwarm(dataplane.view.networks.get(network)) &&
          dataplane.view.prefixes
            .entries()
            .some(
              ([name, prefixes]) => name !== node.name && prefixes.some((each) => each.network === network),
            ),
        published: () => parts.hooks.flatMap((part) => part.published?.() ?? []),
        elsewhere(name, network, project) {
          const found = needed.catalog.container(name, network.toLowerCase(), options.datacenter, project);
          if (!(found instanceof Promise)) return found.filter((ip) => !dataplane.ipam.leaseAt(ip));
          // The next status has the answer, and the row `server` reports a failure.
          found.catch(() => undefined);
          return [];
        },
        holders(name, network) {
          const found = needed.catalog.holders(name, network.toLowerCase(), node.name);
          if (!(found instanceof Promise)) return found;
          found.catch(() => undefined);
          return [];
        },
        isInternal: (network) => dataplane.view.networks.get(network)?.policy === "internal",
        journal: needed.journal,
        readsVariables: options.registratorVariables ?? false,
        isOpen: needed.open.isOpen,
        copiesTraefikLabels: options.dockerTags === "traefik",
        checkScopeOf: () => options.containerChecks ?? "own",
        view: () => dataplane.view,
        log,
      },
      teardown,
    );
    const { rows, isConnected, running, replan, tenantProblems } = containers;
    teardown.add("tenants of containers", needed.tenants.onChange(replan));
    needed.open.add(containers);
    // The view may have changed while the registrar started.
    replan();
    return {
      value: { running, isConnected, changes },
      status: rows,
      tenantProblems,
      // Only Docker takes an interface over. Without the engine's API, no inspection would end the wait of a query.
      admit: async ({ handover, addresses }) =>
        handover && isConnected() ? ownDns.expect(addresses) : undefined,
    };
  },
});

/** Swarm resolves the names of all its containers itself. */
function isOnlyInSwarm(network: NetworkRecord | undefined): boolean {
  return network?.swarm === true && !network.docker;
}
