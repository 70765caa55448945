/**
 * Starts the agent: everything that runs on each node. It starts disconnected: the journal and the cached views are
 * served before a server is reached, and remain in use when none is.
 */
import { join } from "node:path";
import type { ApiHandler, ApiOptions } from "../../api/index.ts";
import { parseVni } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import {
  AgentTrust,
  ControlClient,
  controlBlockSource,
  fabricView,
  joinNames,
  namesOfNode,
  relinquishNodeLease,
  storeViewCache,
} from "../../control/index.ts";
import { openKernel } from "../../kernel/index.ts";
import { EngineClient } from "../../plugins/index.ts";
import { DescriptorWatch } from "../process/descriptor-watch.ts";
import { linksComponents } from "../process/federation-component.ts";
import { forwardTo } from "../process/http/forwarding.ts";
import { serverIssuer, serverNames } from "../process/http/https-certificate.ts";
import { apiHandlers, listenHttp } from "../process/http/listen-http.ts";
import { LiveSetting } from "../process/live-setting.ts";
import { type AgentOptions, apiSockets } from "../process/options.ts";
import { requestFailureLog } from "../process/request-failure-log.ts";
import { startWhole, type Teardown } from "../process/teardown.ts";
import { version } from "../process/version.ts";
import { WriteWatch } from "../process/write-watch.ts";
import type { LocalServer } from "../server/local-server.ts";
import { rightsBeside, rightsOfServer } from "./connection/access.ts";
import { agentIdentity } from "./connection/agent-identity.ts";
import { AgentTokens } from "./connection/agent-tokens.ts";
import { agentIssuer, followingAddress } from "./connection/certificate-issuer.ts";
import { nodeReleaseComponent } from "./connection/node-releases.ts";
import { NodeRights } from "./connection/node-rights.ts";
import {
  connectedOnce,
  controlLog,
  followAuthorities,
  logTrust,
  registrationSource,
  seenByServer,
  serverComponent,
} from "./connection/server-connection.ts";
import { Dataplane } from "./dataplane/dataplane.ts";
import { mustChangeMac } from "./dataplane/fabric-view.ts";
import { ViewCatalog } from "./dns/view-catalog.ts";
import { wireDns } from "./dns/wire-dns.ts";
import { followContainers } from "./docker/containers.ts";
import { openDockerNetwork } from "./docker/docker-network.ts";
import { NodeFlows } from "./flows/node-flows.ts";
import { RangeWatch } from "./host/range-watch.ts";
import { watchHost } from "./host/watch.ts";
import { openAgentJournal } from "./node/agent-journal.ts";
import { nodeIdentity, parseNodeName, renewVtepMac } from "./node/node-identity.ts";
import { nodeMetrics } from "./node/node-meter.ts";
import { NodeUnderlay } from "./node/underlay.ts";
import { DockerLabels } from "./policy/docker-labels.ts";
import { NodePolicies } from "./policy/node-policies.ts";
import { PeerRegistrations } from "./policy/peer-registrations.ts";
import { openRegistrations } from "./registrations/registrations.ts";
import { ServiceAddresses } from "./service-addresses/service-addresses.ts";
import { openTracer } from "./trace/index.ts";
import { NodeWireguard } from "./wireguard/node-wireguard.ts";

/** VNI of the fabric's VXLAN device. */
const fabricVni = parseVni(7272);
/** How long the start waits for a server. A node with a known address plan can work without one; a new node cannot. */
const [headlessMs, firstServerMs] = [250, 3000];

export interface RunningAgent {
  readonly node: string;
  readonly connected: boolean;
  /**
   * Reason why the node has not joined a fabric yet. Undefined after the first welcome, even while no server can be
   * reached.
   */
  readonly notJoined: string | undefined;
  stop(): Promise<void>;
}

/** @throws KERNEL_PERMISSION, STORE_LOCKED, and errors of components that cannot start */
export function startAgent(options: AgentOptions): Promise<RunningAgent> {
  return startWhole((teardown) => wireAgent(options, teardown));
}

export async function wireAgent(
  options: AgentOptions,
  teardown: Teardown,
  server?: LocalServer,
): Promise<RunningAgent> {
  const { dataDir, runDir, datacenter, zone, vxlanPort, log } = options;
  const clock = systemClock;
  const startedAtMs = clock.wallMs();
  const kernel = openKernel();
  teardown.add("kernel", () => kernel.close());
  // Options are validated before any file is created.
  if (options.node !== undefined) parseNodeName(options.node);
  const underlay = await NodeUnderlay.open({ ...options, kernel, clock });
  teardown.add("underlay", () => underlay.close());
  const writes = new WriteWatch(await openAgentJournal(dataDir, clock), { name: "journal", clock, log });
  const journal = writes.store;
  teardown.add("journal", () => journal.close());
  let identity = await nodeIdentity({ ...options, kernel, journal });
  await server?.announce({ name: identity.name, id: identity.id, address: underlay.addresses[0] });
  const engine =
    options.docker === undefined ? undefined : new EngineClient({ socketPath: options.docker, clock });
  teardown.add("Docker Engine", () => engine?.close());
  const serving = Promise.withResolvers<ApiHandler>();
  const registrations = await openRegistrations({
    node: identity.name,
    store: journal,
    clock,
    enableScripts: options.enableScripts,
    servicesDir: options.servicesDir,
    ask: async (request) => (await serving.promise)(request),
    ...(engine && { exec: engine.exec.bind(engine) }),
    log,
  });
  teardown.add("registrations", () => registrations.close());

  const cache = storeViewCache(journal);
  const identityDirectory = join(dataDir, "identity");
  const trust = options.insecure
    ? undefined
    : await AgentTrust.open({
        node: identity.name,
        directory: identityDirectory,
        servers: options.servers.filter((server) => !server.startsWith("unix:")),
        clock,
        ...(options.joinToken !== undefined && { token: options.joinToken }),
        log: (event) => logTrust(log, event),
      });
  if (trust) teardown.add("certificate", () => trust.close());
  const peers = new PeerRegistrations(identity.name);
  const flows = await NodeFlows.open(identity.name, { kernel, journal, clock, log }, teardown);
  const { onSynced } = registrations;
  const wireguard = new NodeWireguard({ ...options, identity, kernel, clock }, () => client.rejoin());
  const client: ControlClient = new ControlClient({
    servers: options.servers,
    ...(trust && { trust }),
    node: agentIdentity({
      ...{ identity: () => identity, underlay, kernel, zone, vxlanPort, wireguard },
      meta: options.nodeMeta,
    }),
    clock,
    knownNodeLease: () => dataplane.nodeLease.held,
    inventory: () => dataplane.inventory(),
    onJoined: (welcome) => dataplane.joined(welcome),
    onQuestion: (json) => tracer.answer(json),
    onRenewed: (nodeLease) => {
      dataplane.renewed(nodeLease).catch((error: unknown) => log.error({ error }, "renew the node lease"));
    },
    onEmptyBlocksWanted: (request) => {
      dataplane
        .surrender(request)
        .catch((error: unknown) => log.warn({ error, ...request }, "release empty blocks"));
    },
    registrations: {
      ...flows.releases.beside(peers.beside(registrationSource(registrations.state))),
      onSynced,
    },
    cache,
    log: controlLog(log, (error) => wireguard.refused(error)),
  });
  if (trust && options.servers.some((server) => !server.startsWith("unix:")))
    followAuthorities(trust, client);
  const fabric = client.subscribe(fabricView);
  const self = {
    name: identity.name,
    underlay: underlay.addresses,
    vtepMac: identity.vtepMac,
    vni: fabricVni,
    vxlanPort,
    zone,
  };
  const source = controlBlockSource(client, fabric);
  const dataplane = await Dataplane.open(
    {
      kernel,
      journal,
      clock,
      self,
      source,
      wireguard,
      fabric,
      relinquish: (epoch) => relinquishNodeLease(client, epoch),
      registrations: registrations.state,
      runDir,
      servers: options.servers,
      log,
    },
    teardown,
  );
  const services = ServiceAddresses.open({ kernel, clock, client, dataplane, wireguard, flows }, teardown);
  const ranges = await RangeWatch.open({
    ...{ kernel, journal, clock, log },
    networks: () => [...dataplane.view.networks.values(), services.offered],
    onChange: (shared) => {
      dataplane.share(shared);
      void hostWatch.look();
    },
  });
  teardown.add("address ranges", () => ranges.close());
  const labels = await DockerLabels.open(journal, (error) => log.warn({ error }, "store labels"));
  const node = identity.name;
  const policies = new NodePolicies({ node, kernel, clock, client, fabric, dataplane, labels, peers, log });
  const containers =
    engine === undefined
      ? undefined
      : await followContainers(
          {
            engine,
            node: identity.name,
            nodeAddress: () => underlay.addresses[0],
            registry: registrations.backend,
            ipam: dataplane.ipam,
            ...{ clock, labels, log },
          },
          teardown,
        );
  const docker = await openDockerNetwork({
    ...{ dataplane, client, fabric, kernel, journal, clock, runDir, engine, log },
    graceMs: options.dockerGraceMs,
    ...(options.dockerPluginDir !== undefined && { pluginDir: options.dockerPluginDir }),
  });
  teardown.add("control", () => client.close());

  const held = new ViewCatalog(client, clock, datacenter).withLinks().without(services.unreachable);
  teardown.add("names", () => held.close());
  const { aclToken = new LiveSetting("") } = options;
  const tokens = new AgentTokens(identity.name, aclToken);
  const asked = await NodeRights.open({
    ask: forwardTo(client),
    onConnected: (listener) => client.onState(({ connected }) => connected && listener()),
    clock,
    journal,
    ownToken: tokens.forDns,
    log: (error) => log.warn({ error }, "watch the permissions of the agent's token"),
  });
  teardown.add("rights", () => asked.close());
  const rights = server ? rightsBeside(server.api.acl, server.registry, tokens.forDns) : asked;
  const names = await wireDns(
    options,
    { node, views: held, rights, client, dataplane, underlay, clock },
    teardown,
  );

  const { servers } = options;
  const parts = { client, kernel, dataplane, engine, vxlanPort, names, servers, policies, services };
  const tracer = openTracer({ ...parts, ranges, clock, log, ...(trust && { trust }) });
  const hostWatch = watchHost(
    () => ({
      options,
      node: identity.name,
      underlay: underlay.addresses,
      view: dataplane.view,
      sharedRanges: ranges.kept,
      grpc: server?.grpc,
      wireguard: wireguard.uses,
    }),
    { clock, log },
    teardown,
  );
  const descriptors = server ? undefined : new DescriptorWatch(clock, log);
  teardown.add("descriptors", () => descriptors?.close());
  const isAlone = options.servers.every((address) => address.startsWith("unix:"));
  const components = () => [
    ...(server?.components() ?? linksComponents(held.links())),
    serverComponent(client),
    underlay.component(isAlone),
    ...dataplane.components(),
    ...policies.components(),
    ...flows.components(),
    docker.component(),
    ...names.components(),
    ...registrations.components(),
    ...writes.components(),
    ...(descriptors?.components() ?? []),
    ...(containers ? [containers()] : []),
  ];
  const api: ApiOptions = {
    self: {
      node: identity.name,
      id: identity.id,
      get address() {
        return underlay.addresses[0];
      },
      datacenter,
      version,
      server: server !== undefined,
      meta: options.nodeMeta,
    },
    clock,
    agent: seenByServer(registrations.backend, client, clock),
    agentTokens: tokens.backend(rights),
    meters: [
      () => nodeMetrics({ client, trust, clock, dataplane }),
      () => names.metrics(),
      ...(server ? [server.meter] : []),
    ],
    ...(server
      ? { server: server.api, rightsOf: rightsOfServer(server.api.acl, tokens) }
      : {
          forward: forwardTo(client, () => aclToken.current),
          indexFloor: () => Number(client.state.welcome?.revision ?? 0),
          ownToken: () => aclToken.current,
          rightsOf: tokens.around((secret) => asked.of(secret)),
        }),
    local: {
      leases: async () => dataplane.ipam.leases(),
      explain: (question) => names.explain(question),
      trace: (request, caller) => tracer.trace(request, caller),
      purgePlan: async () => (await dataplane.reconciler.dryPurge()).words,
      status: async () => {
        await dataplane.lookAtJournal();
        return {
          mode: server ? "up" : "agent",
          version,
          node: identity.name,
          datacenter,
          startedAtMs,
          components: [
            ...components(),
            ...(await policies.segmentComponents()),
            ...(await dataplane.bgp.components()),
            ...((await server?.releaseComponents()) ?? [nodeReleaseComponent({ ...parts, held })]),
            await hostWatch.status(),
          ],
        };
      },
    },
    followLog: log.follow,
    onWarning: (warning) => log.warn({}, warning),
    onError: requestFailureLog(log, clock),
  };
  const handlers = apiHandlers(api, server?.trust);
  // Alias checks have the rights of the agent's token, as every request over TCP without a token.
  serving.resolve(handlers.tcp);
  const called = () => {
    const ofNode = namesOfNode(identity.name, datacenter, underlay.addresses);
    return server ? joinNames(ofNode, serverNames(options)) : ofNode;
  };
  const files = { directory: identityDirectory, mustName: underlay.addresses };
  const issuer = server
    ? serverIssuer(server.certificates, called)
    : agentIssuer(trust, options.servers, { ...files, client });
  const fabricIssuer = issuer && followingAddress(issuer, underlay, client);
  const sockets = server ? Object.values(apiSockets) : [apiSockets.agent];
  await listenHttp(handlers, options, { names: called().names, sockets, fabric: fabricIssuer }, teardown);

  // All ports are bound. From here on the node contacts the servers and changes the kernel.
  underlay.onChange((addresses) => {
    dataplane.move({ underlay: addresses });
    client.rejoin();
  });
  fabric.onChange(() => {
    if (!mustChangeMac(dataplane.view, identity)) return;
    identity = renewVtepMac(dataDir, identity);
    log.warn(
      { mac: identity.vtepMac },
      "another node uses the same VXLAN MAC address; this node has a new one",
    );
    dataplane.move({ vtepMac: identity.vtepMac });
    client.rejoin();
  });
  underlay.follow(dataplane.reconciler.churn);
  policies.restore(teardown);
  flows.follow({ client, fabric, dataplane, policies });
  policies.onChange((all) => services.guardBy(all));
  client.start();
  if (!server) void asked.follow();
  await connectedOnce(client, fabric, clock, dataplane.worksAlone ? headlessMs : firstServerMs);
  // This must run before the kernel has a route of the fabric.
  await ranges.look();
  ranges.follow(dataplane.reconciler.churn);
  for (const { onChange } of [fabric, services.view]) onChange(() => ranges.networksChanged());
  await policies.start(teardown);
  flows.start();
  await dataplane.serve(teardown);
  await docker.serve(teardown);
  await names.serveContainers();
  held.warm(await cache.list());
  hostWatch.start();
  return {
    node: identity.name,
    connected: client.state.connected,
    notJoined:
      client.state.connected || dataplane.worksAlone
        ? undefined
        : (client.state.error?.message ?? `no server responds at ${options.servers.join(", ")}`),
    stop: async () => {
      for (const { name, error } of await teardown.run()) log.error({ error, name }, "stop");
    },
  };
}
