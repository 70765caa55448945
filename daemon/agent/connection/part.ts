/** The part that talks to the servers: the session with its certificate and views. */
import { join } from "node:path";
import { gauge, type Metric } from "../../../api/index.ts";
import type { Ip } from "../../../base/addr/index.ts";
import { type Clock, waitAtMost } from "../../../base/clock/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import {
  AgentTrust,
  askOtherNode,
  ControlClient,
  fabricView,
  isSocket,
  keyOfServer,
  type RegistrationSource,
  refusalBelow,
  routesTo,
  storeViewCache,
} from "../../../control/index.ts";
import { levels } from "../../../store/index.ts";
import {
  directoryReportShape,
  readReport,
  readServerReport,
  type ServerDirectory,
} from "../../process/status/shares.ts";
import { type AgentContext, agentPart } from "../agent-part.ts";
import { journalPart, nodePart, underlayPart } from "../node/part.ts";
import { registrationsPart } from "../registrations/part.ts";
import type { Registrations } from "../registrations/registrations.ts";
import { agentIdentity } from "./agent-identity.ts";
import { datacenterRows } from "./datacenter-row.ts";
import { EphemeralReturn } from "./ephemeral-return.ts";
import { Failover } from "./failover.ts";
import type { ConnectionHooks, JoinProof } from "./hooks.ts";
import { KnownServers } from "./known-servers.ts";
import { NodeReporter } from "./node-reporter.ts";
import { answerByKind } from "./questions.ts";
import {
  connectedOnce,
  controlLog,
  followAuthorities,
  logTrust,
  registrationSource,
  serverComponent,
  watchersRows,
} from "./server-connection.ts";
import { ServersFile } from "./servers-file.ts";

export interface MeasuredConnection {
  readonly client: Pick<ControlClient, "state">;
  /** Absent with `--insecure`. */
  readonly trust: { readonly untilMs: number | undefined } | undefined;
  readonly clock: Pick<Clock, "wallMs">;
}

/** How long the start waits for a server, on a node that can work without one. */
const knownNodeWaitMs = 250;
const newNodeWaitMs = 3000;
/**
 * How long the first registrations wait for the server's `fabric` view. The cached one may have earlier policies, and the
 * records that follow from those would take this node's containers out of the current selectors.
 */
const currentFabricWaitMs = 5000;

export const connectionPart = agentPart({
  name: "server",
  needs: {
    node: nodePart,
    underlay: underlayPart,
    journal: journalPart,
    registrations: registrationsPart,
  },
  async open(context, { node, underlay, journal, registrations }) {
    const { options, kernel, clock, log, teardown, parts } = context;
    const { zone, vxlanPort, nodeMeta: meta } = options;
    const hasRemoteServer = options.servers.some((server) => !isSocket(server));
    const learnsServers = hasRemoteServer && options.learnsServers !== false;
    const [wireguard] = parts.earlier("identity");
    const [joinProof] = parts.earlier("joinProof");
    const { identityDirectory = join(options.dataDir, "identity") } = options;
    const trust: AgentTrust | undefined = options.insecure
      ? undefined
      : await openTrust(context, node.name, identityDirectory, joinProof, () =>
          servers.startingAt(client.state.address),
        );
    const servers = new KnownServers({
      configured: options.servers,
      fabric: () => trust?.fabric ?? "",
      random: Math.random,
    });
    const serversFile = new ServersFile(options.dataDir);
    const saved = learnsServers ? serversFile.load(log) : undefined;
    if (saved) servers.restore(saved);
    const logEvent = controlLog(log, (error) => wireguard?.refused(error));
    const failover = new Failover(servers, clock, (): number => client.allowanceMs);
    const cache = storeViewCache(journal);
    const recordChanges = new Listeners();
    const lease = () => parts.hooks.find((hooks) => hooks.lease)?.lease;
    /** The other servers of the fabric, if this node has joined through a socket. It has no certificate for them. */
    let besideOwn: readonly string[] = [];
    const published = withRecords(registrations, parts.hooks, recordChanges);
    const returning =
      trust && new EphemeralReturn(trust, log, () => client.state.connected || client.rejoin());
    // The report can precede the end of the join, and the store can move to etcd during a session.
    const noteSharedStore = () => {
      const { connected, welcome, serverReport } = client.state;
      if (connected && welcome && readServerReport(serverReport)?.redundancy)
        lease()?.onSharedStore(welcome.storeId);
    };
    const client: ControlClient = new ControlClient({
      servers,
      limits: options.limits?.controlClient ?? {},
      ...(trust && {
        trust: {
          // A node that has just got its certificate has an address, and must not introduce itself with loopback.
          async credentials(server) {
            const tls = await trust.credentials(server);
            await underlay.lookIfMissing();
            return tls;
          },
        },
      }),
      node: agentIdentity({ identity: node, underlay, kernel, zone, vxlanPort, wireguard, meta }),
      clock,
      knownNodeLease: () => lease()?.knownNodeLease(),
      heldClaims: () => lease()?.heldClaims() ?? [],
      inventory: () => lease()?.inventory(),
      onConcession: async (concession) => await lease()?.onConcession(concession),
      hasContainers: () => lease()?.hasContainers() ?? false,
      nodeCount: () => lease()?.nodeCount() ?? 0,
      async onJoined(welcome) {
        const refusal = refusalBelow(levels.previous, `join server "${welcome.server}"`, welcome.version);
        if (refusal) throw refusal;
        await lease()?.onJoined(welcome);
      },
      onReport: (address, json) => {
        noteSharedStore();
        const directory = readReport(directoryReportShape, json)?.directory;
        if (!directory) return;
        if (isSocket(address)) besideOwn = otherServers(directory, underlay.addresses);
        else if (learnsServers) servers.learn(address, directory);
      },
      onRenewed: (nodeLease) => lease()?.onRenewed(nodeLease),
      onEmptyBlocksWanted: (request) => lease()?.onEmptyBlocksWanted(request),
      onQuestion: (json) => answerByKind(parts.hooks, json),
      registrations: {
        ...published,
        whenComplete: (): Promise<unknown> =>
          waitAtMost(clock, currentFabricWaitMs, fabric.whenConfirmed()).catch(() => undefined),
      },
      cache,
      log: (event) => {
        logEvent(event);
        if (event.kind === "connected") noteSharedStore();
        servers.follow(event);
        failover.follow(event);
        returning?.follow(event);
        if (trust) joinProof?.follow(event, trust);
      },
    });
    teardown.add("control", () => client.close());
    if (trust && hasRemoteServer) followAuthorities(trust, client);
    servers.onChange(() => client.serversChanged());
    const fabric = client.subscribe(fabricView);
    const reporter = new NodeReporter({ client, parts: parts.hooks, clock, log });
    teardown.add("report", () => reporter.close());
    return {
      value: {
        client,
        servers,
        /** Returns all servers that this machine depends on, also those to which its agent never connects. */
        fabricServers: () => [...new Set([...servers.all(), ...besideOwn])],
        serversFile,
        failover,
        fabric,
        trust,
        identityDirectory,
        cache,
        /** All records that the node sends to its server. */
        published,
        recordsChanged: () => recordChanges.notify(),
        reportChanged: () => reporter.changed(),
        ask: (target: string, json: string) => askOtherNode(client, { target, json }),
      },
      start: () => {
        failover.begin();
        client.start();
        return connectedOnce(client, fabric, clock, lease()?.worksAlone() ? knownNodeWaitMs : newNodeWaitMs);
      },
      serve: () => reporter.start(),
      status: () => [
        serverComponent(client, returning?.refusal ?? joinProof?.refusalOf(client.state.address)),
        ...watchersRows(client),
        ...datacenterRows(options.datacenter, client.state.welcome?.datacenter),
      ],
      metrics: () => connectionMetrics({ client, trust, clock }),
    };
  },
});

/** Returns the likeliest address of each server except the sender. */
function otherServers({ self, publicSelf = self, servers }: ServerDirectory, own: readonly Ip[]): string[] {
  return servers
    .filter((server) => keyOfServer(server) !== publicSelf)
    .map(
      (server) =>
        (server.name === undefined && routesTo(server, { own, configured: [] })[0]) || keyOfServer(server),
    );
}

async function openTrust(
  { options: { joinToken }, clock, log, teardown }: AgentContext,
  node: string,
  directory: string,
  join: JoinProof | undefined,
  servers: () => readonly string[],
): Promise<AgentTrust> {
  const trust = await AgentTrust.open({
    node,
    directory,
    get servers() {
      return servers().filter((server) => !isSocket(server));
    },
    clock,
    ...(joinToken !== undefined && { token: joinToken }),
    ...(join && { clusterProof: () => join.proof() }),
    log: (event) => logTrust(log, event),
  });
  teardown.add("certificate", () => trust.close());
  return trust;
}

/** Returns the node's registrations together with the records of all parts. */
function withRecords(
  { state, onSynced, onRefused }: Registrations,
  hooks: readonly ConnectionHooks[],
  changes: Listeners,
): RegistrationSource {
  const own = registrationSource(state);
  return {
    registrations: (only) => {
      if (only) return own.registrations(only);
      const { services, checks } = own.registrations();
      return { services: [...services, ...hooks.flatMap((part) => [...(part.records?.() ?? [])])], checks };
    },
    onChange: (listener) => {
      const subscriptions = [own.onChange(listener), changes.add(listener)];
      return () => {
        for (const unsubscribe of subscriptions) unsubscribe();
      };
    },
    onSynced,
    onRefused,
  };
}

/** Metrics of a node's connection to the servers. */
export function connectionMetrics({ client, trust, clock }: MeasuredConnection): readonly Metric[] {
  const untilMs = trust?.untilMs;
  return [
    gauge(
      "heddle.server.connected",
      "1 while this node is connected to a server",
      Number(client.state.connected),
    ),
    gauge(
      "heddle.views.age.seconds",
      "Age of what this node knows of the fabric; 0 while it follows every change",
      viewsAgeMs(client.state) / 1000,
    ),
    gauge(
      "consul.agent.tls.cert.expiry",
      "Seconds until the certificate of this node expires",
      untilMs === undefined ? [] : (untilMs - clock.wallMs()) / 1000,
    ),
  ];
}

function viewsAgeMs({ connected, storeSilentMs = 0, lastContactMs }: ControlClient["state"]): number {
  return connected ? storeSilentMs : (lastContactMs ?? process.uptime() * 1000);
}
