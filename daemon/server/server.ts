/**
 * Starts the server: store, registry, address plan, control protocol and HTTP API, in the order of their dependencies.
 * All authoritative state is in the store, so killing the server loses nothing.
 */
import { join } from "node:path";
import {
  type ApiOptions,
  type ComponentStatus,
  createApi,
  type MesosBackend,
  type Meter,
  type SelfInfo,
  type TrustBackend,
} from "../../api/index.ts";
import { type Cidr, parseFqdn } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { PeerStore } from "../../bgp/index.ts";
import { CertificateIssuer, ControlServer, capabilities, Federation } from "../../control/index.ts";
import { hostNetworks } from "../../host/index.ts";
import { gatheringMark, isGathering, PoolAuthority, Recovery } from "../../ipam/index.ts";
import {
  AutopilotSettings,
  consulServerPort,
  fabricNodeName,
  liveKey,
  NetworkPolicyWriter,
  Registry,
  RegistryWriter,
  ServerPresence,
} from "../../registry/index.ts";
import { isShared, openStore, type Store } from "../../store/index.ts";
import { DescriptorWatch } from "../process/descriptor-watch.ts";
import { linksComponents } from "../process/federation-component.ts";
import { printHostPort } from "../process/host-port.ts";
import { serveForwarded, serveForwardedStreams } from "../process/http/forwarding.ts";
import { serverIssuer, serverNames } from "../process/http/https-certificate.ts";
import { apiHandlers, listenHttp } from "../process/http/listen-http.ts";
import type { Log } from "../process/log.ts";
import { apiSockets, controlSocket, type ServerOptions } from "../process/options.ts";
import { requestFailureLog } from "../process/request-failure-log.ts";
import { startWhole, type Teardown } from "../process/teardown.ts";
import { version } from "../process/version.ts";
import { WriteWatch } from "../process/write-watch.ts";
import { createInitialToken, serverAcl } from "./acl.ts";
import { createDefaultNetwork } from "./default-network.ts";
import { fabricBackend } from "./fabric-backend.ts";
import { wholeBackup } from "./full-backup.ts";
import { mesosBackend } from "./mesos-backend.ts";
import { policyBackend } from "./policy-backend.ts";
import { recoveryBackend, watchRecovery } from "./recovery.ts";
import { guardedBgp, guardedPools, serverReleaseComponents } from "./releases.ts";
import { type ServerIdentity, serverIdentity } from "./server-identity.ts";
import { serverMetrics } from "./server-meter.ts";
import { chooseServiceRanges } from "./service-ranges.ts";
import { runSingletons, type Singletons } from "./singletons.ts";
import { StoreTimes } from "./timed-store.ts";
import { authorityBackend, trustBackend } from "./trust-backend.ts";

export interface ServerCore {
  readonly store: Store;
  readonly registry: Registry;
  readonly writer: RegistryWriter;
  /** Components of its API. */
  readonly api: NonNullable<ApiOptions["server"]>;
  readonly trust: TrustBackend;
  /** Certificates of the fabric's authority, for HTTPS of this process. */
  readonly certificates: Pick<CertificateIssuer, "issueServing" | "authorities">;
  readonly control: ControlServer;
  /** Address for agents of this host. */
  readonly localAddress: string;
  /** Pools of the default network at startup. */
  readonly containerPools: readonly Cidr[];
  readonly meter: Meter;
  /** Lists this server in the service `consul` until it stops. */
  announce(identity: ServerIdentity): Promise<void>;
  components(): readonly ComponentStatus[];
  releaseComponents(): Promise<readonly ComponentStatus[]>;
}

/** Starts everything except the HTTP listeners, which `up` shares with its agent. For `onRolledBack` see `startServer`. */
export async function openServerCore(
  options: ServerOptions,
  teardown: Teardown,
  onRolledBack?: () => void,
): Promise<ServerCore> {
  const { datacenter, log, insecure, grpc } = options;
  const clock = systemClock;
  const storeTimes = new StoreTimes();
  const opened = await openStore(options.store, {
    clock,
    // After a rollback the address plan is outdated: the nodes report their inventory before one of them joins.
    rollback: {
      marks: () => [gatheringMark(clock.wallMs())],
      ...(onRolledBack && { onClosed: onRolledBack }),
    },
    ...(options.storeAccess && { access: options.storeAccess }),
  });
  const writes = new WriteWatch(opened, { name: "store", clock, log });
  const store = storeTimes.of(writes.store);
  teardown.add("store", () => store.close());
  const descriptors = new DescriptorWatch(clock, log);
  teardown.add("descriptors", () => descriptors.close());
  const ending = new AbortController();
  const shared = isShared(options.store);
  const registry = await Registry.open({ store, clock, datacenter, shared, signal: ending.signal });
  teardown.add("registry", () => ending.abort());
  const writer = new RegistryWriter({ store, registry, clock });
  const pools: PoolAuthority = new PoolAuthority(store, clock, {
    liveKeyOf: liveKey,
    askForEmptyBlocks: (request) => control.askForEmptyBlocks(request),
  });
  const { defaultPool: wanted } = options;
  const containerPools = await createDefaultNetwork({ store, pools, log, ...(wanted && { wanted }) });
  const issuer = new CertificateIssuer({ store, clock });
  // A fault of the option ends the start.
  if (options.serviceRanges)
    await chooseServiceRanges({ pools, current: registry.serviceRanges, wanted: options.serviceRanges });
  const fabric = fabricBackend(pools, registry, writer, issuer);
  const mesos = mesosOf(options, registry);
  const recovery = recoveryBackend(new Recovery(store, clock), writer);
  const acl = serverAcl(store, registry, clock, options.acl);
  if (acl && options.aclInitialToken !== undefined)
    await createInitialToken(acl, options.aclInitialToken, log);
  const federation = await Federation.open({
    ...{ store, registry, issuer, clock, hostNetworks },
    pools: async () => (await pools.networks()).flatMap((network) => network.pools.map(({ cidr }) => cidr)),
    log: (event) => logControl(log, event),
  });
  teardown.add("links", () => federation.close());
  const api = {
    registry,
    writer,
    fabric,
    bgp: guardedBgp(new PeerStore(store, (node) => fabricNodeName(registry, node)), registry),
    autopilot: new AutopilotSettings(store),
    datacenters: federation,
    links: federation.linkStore,
    recovery,
    policies: policyBackend(new NetworkPolicyWriter({ store, registry, clock }), registry, pools),
    authorities: authorityBackend(issuer),
    ...(mesos && { mesos }),
    ...(acl && { acl }),
  };
  const self = selfOf(options, serverIdentity(options));
  const forwarded = createApi({
    self,
    clock,
    server: api,
    onError: requestFailureLog(log, clock, "forwarded request failed"),
  });
  const trust = trustBackend({
    issuer,
    registry,
    writer,
    nowMs: () => clock.wallMs(),
    isGathering: () => isGathering(store),
    backup: () => wholeBackup(store, registry),
  });
  const control = new ControlServer({
    name: self.node,
    version,
    registry,
    writer,
    pools: guardedPools(pools, registry),
    store,
    http: serveForwarded(forwarded),
    httpStream: serveForwardedStreams(forwarded),
    clock,
    federation,
    isOnlyServer: !shared,
    ...(insecure ? { insecure } : { trust: issuer }),
    log: (event) => logControl(log, event),
  });
  teardown.add("control", () => control.close());
  const recovering = await watchRecovery(store, clock, control);
  teardown.add("recovery", () => recovering.close());
  const localAddress = await control.listen(`unix:${join(options.runDir, controlSocket)}`);
  if (grpc) await control.listen(printHostPort(grpc));
  const { node: name } = self;
  const singletons = runSingletons({
    ...{ store, shared, registry, pools, name, clock, log },
    ...(options.serviceRanges && { serviceRanges: options.serviceRanges }),
  });
  teardown.add("singletons", () => singletons.close());
  const presence = new ServerPresence({
    ...{ store, shared, registry, clock },
    onFailure: (error) => log.warn({ error }, "list this server in the service consul; retrying"),
  });
  teardown.add("presence", () => presence.close());
  const port = grpc?.port ?? consulServerPort;
  return {
    announce: (identity) =>
      presence.announce({
        ...identity,
        port,
        datacenter,
        version,
        capabilities,
        startedAtMs: clock.wallMs(),
      }),
    store,
    registry,
    writer,
    api,
    trust,
    certificates: issuer,
    control,
    localAddress,
    containerPools,
    meter: () =>
      serverMetrics({ ...{ datacenter, clock, registry, control, singletons }, ...api, store: storeTimes }),
    releaseComponents: () =>
      serverReleaseComponents({ registry, writer, pools, bgp: api.bgp, federation, clock }),
    components: () => {
      const gathering = recovering.component();
      const links = federation.linked().map((link) => link.status());
      const parts = [
        ...serverComponents(options.store, registry, control, singletons, writes),
        ...descriptors.components(),
        ...linksComponents(links, federation.skippedTargets()),
      ];
      return gathering ? [gathering, ...parts] : parts;
    },
  };
}

export interface RunningServer {
  readonly core: ServerCore;
  readonly containerPools: readonly Cidr[];
  stop(): Promise<void>;
}

/**
 * Starts `heddle server`. `onRolledBack` is called when the store was restored to an earlier state: this server stops
 * working, and the caller must start another one.
 * @throws DAEMON_INSECURE, and errors of components that cannot start
 */
export function startServer(options: ServerOptions, onRolledBack?: () => void): Promise<RunningServer> {
  return startWhole(async (teardown) => {
    const core = await openServerCore(options, teardown, onRolledBack);
    const identity = serverIdentity(options);
    await core.announce(identity);
    const self = selfOf(options, identity);
    const startedAtMs = systemClock.wallMs();
    const api: ApiOptions = {
      self,
      clock: systemClock,
      server: core.api,
      followLog: options.log.follow,
      meters: [core.meter],
      local: {
        leases: async () => [],
        purgePlan: async () => [],
        status: async () => ({
          mode: "server",
          version,
          node: self.node,
          datacenter: options.datacenter,
          startedAtMs,
          components: [...core.components(), ...(await core.releaseComponents())],
        }),
      },
      onWarning: (warning) => options.log.warn({}, warning),
      onError: requestFailureLog(options.log, systemClock),
    };
    const called = serverNames(options);
    await listenHttp(
      apiHandlers(api, core.trust),
      options,
      {
        names: [self.node, ...called.names],
        sockets: [apiSockets.server],
        fabric: serverIssuer(core.certificates, () => called),
      },
      teardown,
    );
    return {
      core,
      containerPools: core.containerPools,
      stop: async () => {
        for (const { name, error } of await teardown.run()) options.log.error({ error, name }, "stop");
      },
    };
  });
}

function selfOf({ datacenter }: ServerOptions, { name, id, address }: ServerIdentity): SelfInfo {
  return { node: name, id, address, datacenter, version, server: true, meta: {} };
}

/** Lists only this server as a master. */
function mesosOf({ mesosDomain, http, grpc }: ServerOptions, registry: Registry): MesosBackend | undefined {
  if (mesosDomain === undefined) return undefined;
  const { ip, port } = grpc ?? http;
  return mesosBackend(registry, { domain: parseFqdn(mesosDomain), servers: () => [{ host: ip, port }] });
}

function serverComponents(
  engine: string,
  registry: Registry,
  control: ControlServer,
  singletons: Singletons,
  writes: WriteWatch,
): readonly ComponentStatus[] {
  const { following, lastContactMs, nodes, services, checks, keys, damaged, waiters } = registry.status();
  const { sessions, views, gate } = control.status();
  return [
    {
      name: "store",
      state: following ? "ok" : "degraded",
      summary: following
        ? engine
        : `${engine}: last contact ${lastContactMs} ms ago; only ?stale reads work; check the store and the network to it`,
      ...(following && writes.components()[0]),
      // With several servers, one reclaims blocks and ends sessions.
      details: { reclaims: singletons.working },
    },
    {
      name: "registry",
      state: damaged === 0 ? "ok" : "degraded",
      summary: `${nodes} nodes, ${services} services, ${checks} checks, ${keys} keys`,
      details: { revision: registry.index, waiters, damaged },
    },
    {
      name: "control",
      state: "ok",
      summary: `${sessions} agents connected`,
      details: { sessions, views, ...gate },
    },
  ];
}

function logControl(log: Log, event: { readonly kind: string }): void {
  const { kind, ...fields } = event;
  if (kind === "exposed")
    log.warn(
      fields,
      "gRPC listens in plain text on a non-loopback address; use it only on a trusted network",
    );
  else if (kind.endsWith("ailed")) log.warn(fields, `control: ${kind}`);
  else log.info(fields, `control: ${kind}`);
}
