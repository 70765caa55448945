/** Docker's parts: what the journal knows about its containers, their registration, and the network driver. */
import { join } from "node:path";
import { detach } from "../../base/defects/index.ts";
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
import { followContainers } from "./containers.ts";
import { declared } from "./declared.ts";
import { openDockerNetwork } from "./docker-network.ts";
import { endpointRef } from "./driver/network-driver.ts";
import { openEngineDns } from "./engine-dns/engine-dns.ts";
import { enginePart } from "./engine-part.ts";
import type { Diversion } from "./own-dns/diversion.ts";
import { rememberedSockets } from "./plugin-socket.ts";
import { ProjectClaims } from "./project-claims.ts";
import { DockerLabels } from "./registrar/docker-labels.ts";
import type { ContainerFacts } from "./registrar/facts.ts";
import type { EngineChange } from "./registrar/registrar.ts";
import { swarmServicesPart } from "./swarm/part.ts";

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
    swarm: swarmServicesPart,
    connection: connectionPart,
  },
  async open({ options, kernel, clock, log, teardown, parts }, needed) {
    const { node, underlay, facts, engine, registrations, dataplane, names, swarm, connection } = needed;
    const { labels, dns } = facts;
    const changes = new Listeners<[EngineChange]>();
    if (!engine || !dns)
      return {
        value: { running: (): readonly ContainerFacts[] => [], isConnected: (): boolean => false, changes },
      };
    const claims = await ProjectClaims.open({
      node: node.name,
      engine,
      journal: needed.journal,
      clock,
      graceMs: options.dockerGraceMs,
      network: (name) => dataplane.view.networks.get(name),
      onChange: connection.recordsChanged,
      onFailure: (error) => log.warn({ error }, "docker: store the names of a project"),
    });
    teardown.add("names of projects", () => claims.close());
    let diversion: Diversion | undefined;
    let loading: Promise<Diversion> | undefined;
    /** Docker answers until the agent can. */
    let isServing = false;
    const load = async () => {
      diversion = new (await import("./own-dns/diversion.ts")).Diversion({
        kernel,
        clock,
        running: (): readonly ContainerFacts[] => containers.running(),
        sandboxKeyOf({ attachments: [first] }) {
          const form = dataplane.endpoints.get(endpointRef(first?.endpointId ?? ""))?.request.form;
          return form?.kind === "handover" ? form.netns : undefined;
        },
        isRaised: () => dataplane.view.isRaised,
        answer: (query, client, rules) => needed.dnsService.answerForContainer(query, client, rules),
        holders: async (name, network) => needed.catalog.holders(name, network.toLowerCase(), node.name),
        sharedAliases: swarm.sharedAliases,
        onFailure: (error) => log.warn({ error }, "docker: divert the queries of a container"),
      });
      return diversion;
    };
    const divert = (all: readonly ContainerFacts[]) => {
      if (!isServing || (!loading && all.every(({ attachments }) => attachments.length === 0))) return;
      loading ??= load();
      detach(
        "divert the queries of Docker's resolver",
        loading.then((each) => each.review()),
      );
    };
    teardown.add("queries of containers", async () => {
      isServing = false;
      await (await loading)?.close();
    });
    const containers = await followContainers(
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
        onNames(change) {
          needed.driver.noteNames(change);
          if (!change || change.isRemoved) claims.noteRemoval();
        },
        onFacts: (facts) => claims.learn(facts),
        onRunning(all) {
          swarm.noteRunning(all);
          divert(all);
        },
        declared: swarm.declared,
        onEngine: needed.driver.noteEngine,
        onChange(change) {
          if (change === "networks") {
            dns.noteNetworks();
            swarm.noteNetworks();
          }
          changes.notify(change);
        },
        dns,
        isDiverted: (facts) => diversion?.serves(facts) ?? false,
        undiverted: () => diversion?.unserved() ?? [],
        hasEarlyRoutes(id) {
          const endpoint = dataplane.endpoints.get(endpointRef(id));
          return endpoint?.phase === "attached" && Boolean(endpoint.link?.handover?.ranges?.length);
        },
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
    teardown.add("services of tasks", swarm.onChange(replan));
    teardown.add(
      "names of stacks",
      swarm.onList(() => diversion?.review()),
    );
    needed.open.add(containers);
    let wasRaised = dataplane.view.isRaised;
    const publishAtFinish = () => {
      if (wasRaised === dataplane.view.isRaised) return;
      wasRaised = dataplane.view.isRaised;
      connection.recordsChanged();
      divert(running());
    };
    teardown.add("claims at the finish", connection.fabric.onChange(publishAtFinish));
    // The view may have changed while the registrar started.
    replan();
    return {
      value: { running, isConnected, changes },
      status: rows,
      async serve() {
        isServing = true;
        if (isConnected()) divert(running());
      },
      // The previous release takes a claim for a container.
      records: () => (dataplane.view.isRaised ? claims.records() : []),
      tenantProblems,
      // Only Docker takes an interface over.
      async admit({ handover, netns, addresses }) {
        if (!handover) return;
        const isInSwarm = addresses.some(
          (ip) => dataplane.view.networks.get(dataplane.ipam.leaseAt(ip)?.network ?? "")?.swarm,
        );
        // Without the engine's API, no inspection would end the wait of a query. Tasks start only while it is served.
        if (!isInSwarm && !isConnected()) return;
        loading ??= load();
        await (await loading).expect(netns, isInSwarm);
      },
    };
  },
});

/** Docker's gossip has the names of such a network, whatever the engine's name server is. */
function isOnlyInSwarm(network: NetworkRecord | undefined): boolean {
  return network?.swarm === true && !network.docker;
}
