/**
 * The server side of the control protocol. It holds sessions and computed views, but no authoritative state: if it is
 * killed, its agents continue at another server.
 */

import type { Socket } from "node:net";
import { type Clock, Deadlines } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type { EmptyBlocksRequest } from "../../ipam/index.ts";
import type { Majority, RegistryReads, RegistryWrites } from "../../registry/index.ts";
import { heldNamesPrefix, wireguardPeerKeys } from "../../registry/index.ts";
import type { Store } from "../../store/index.ts";
import { controlService, type UnaryName } from "../control-service.ts";
import type { Federation } from "../federation/federation.ts";
import { isSocket } from "../grpc/address.ts";
import { GrpcServer } from "../grpc/grpc-server.ts";
import type { HttpHandler } from "../http-exchange.ts";
import { type ControlServerLimits, controlServerLimits } from "../limits.ts";
import type { CertificateIssuer } from "../trust/certificate-issuer.ts";
import type { PeerIdentity } from "../trust/peer-identity.ts";
import { wireguardPeersView } from "../view-items.ts";
import { CallCount } from "./calls/call-count.ts";
import type { PoolService } from "./calls/pool-service.ts";
import { serveRevisions } from "./calls/revision-link.ts";
import { serveCalls } from "./calls/serve-calls.ts";
import { AdmissionControl } from "./listen/admission-control.ts";
import { assertMayListen, isExposed, type Listener, listen } from "./listen/listen.ts";
import {
  type ClusterReview,
  listenSecurely,
  type SecureListener,
  type SecureListenerOptions,
  serveRenewal,
  type TrustEvent,
} from "./listen/secure-listener.ts";
import { JoinQueue } from "./session/join-queue.ts";
import type { Pulse } from "./session/liveness.ts";
import {
  askNode,
  nodeUnreachable,
  type QuestionOrder,
  serverCallerPrefix,
} from "./session/node-questions.ts";
import { ReportSender } from "./session/report-sender.ts";
import { keepReturningNodes } from "./session/returning-nodes.ts";
import { Session, type SessionContext, type SessionStream } from "./session/session.ts";
import type { ReceivedReport, SessionEvent } from "./session/session-events.ts";
import { SessionTable } from "./session/session-table.ts";
import type { TenantNodes } from "./tenants/tenant-nodes.ts";
import { catalogViewSources } from "./views/catalog-view-sources.ts";
import { fabricViewSource } from "./views/fabric-view-source.ts";
import { keyViewSource } from "./views/key-view-source.ts";
import { nodeListViewSource } from "./views/node-list-view-source.ts";
import { serviceAddressViewSources } from "./views/service-address-views.ts";
import { trustViewSource } from "./views/trust-view-source.ts";
import { ViewHub } from "./views/view-hub.ts";
import type { ViewSink, ViewSource } from "./views/view-source.ts";

export type ControlServerEvent =
  | SessionEvent
  | TrustEvent
  | { readonly kind: "exposed"; readonly address: string }
  | { readonly kind: "keepFailed"; readonly error: unknown }
  | { readonly kind: "callFailed"; readonly method: UnaryName; readonly error: unknown };

export interface ControlServerOptions {
  /** Server name, shown to agents and in their status. */
  readonly name: string;
  readonly version: string;
  readonly registry: RegistryReads;
  readonly writer: RegistryWrites;
  readonly pools: PoolService;
  /** Removes a node at its own request; absent: such requests are refused. */
  readonly leave?: (node: string, epoch: number) => Promise<void>;
  readonly store: Store;
  /** Holds the liveness of nodes on a shared store. */
  readonly pulse?: Pulse;
  /** Returns the servers that confirm reads, which hear of an agent's write before the agent does. */
  readonly majority?: () => Pick<Majority, "answer" | "spread"> | undefined;
  /** Asks a live node that has no session here; absent: the caller is told to try other servers. */
  readonly askElsewhere?: (node: string, json: string) => Promise<string>;
  /** Serves HTTP API requests forwarded by agents. */
  readonly http: HttpHandler;
  readonly clock: Clock;
  /** Uniform in [0, 1): spreads renewals. */
  readonly random?: () => number;
  readonly limits?: Partial<ControlServerLimits>;
  /** Certificate authority for nodes that connect over TCP. Without it they connect in plain text. */
  readonly trust?: CertificateIssuer;
  /** The operator's DNS domains, in which the HTTPS certificates of nodes have names too. */
  readonly dnsDomains?: readonly string[] | undefined;
  /** The Kubernetes clusters whose nodes may join, by name. */
  readonly clusters?: ReadonlyMap<string, ClusterReview> | undefined;
  readonly refusalOfRelease?: SessionContext["refusalOfRelease"];
  readonly admitServer?: SecureListenerOptions["admitServer"];
  readonly answerMember?: SecureListenerOptions["answerMember"];
  readonly onEphemeralRefused?: SecureListenerOptions["onEphemeralRefused"];
  /** Allows plain text on addresses that other machines can reach. */
  readonly insecure?: boolean;
  /** No other server uses this store. After a restart, nodes are then kept alive until their agents reconnect. */
  readonly isOnlyServer?: boolean;
  /** Links to and from other datacenters. */
  readonly federation?: Federation;
  /** Views in addition to those of the fabric and the catalog. */
  readonly views?: readonly ViewSource[];
  readonly onReport?: (report: ReceivedReport) => void;
  readonly log?: (event: ControlServerEvent) => void;
}

export class ControlServer {
  readonly #options: ControlServerOptions;
  readonly #limits: ControlServerLimits;
  readonly #grpc: GrpcServer;
  readonly #table: SessionTable<Session>;
  readonly #deadlines: Deadlines;
  readonly #hub: ViewHub;
  readonly #sessions: SessionContext;
  readonly #streams = new Set<Session>();
  readonly #admission: AdmissionControl;
  readonly #plain: Listener[] = [];
  readonly #secure: SecureListener[] = [];
  readonly #ending = new AbortController();
  readonly #reports: ReportSender;
  #tenantNodes: Promise<TenantNodes> | undefined;

  constructor(options: ControlServerOptions) {
    const limits = { ...controlServerLimits, ...options.limits };
    const { registry, store, clock } = options;
    this.#options = options;
    this.#limits = limits;
    this.#table = new SessionTable(registry);
    this.#reports = new ReportSender(() => this.#table.values());
    this.#deadlines = new Deadlines(clock);
    this.#admission = new AdmissionControl({
      clock,
      enteringMax: limits.enteringMax,
      waitingMax: limits.pendingConnectionsMax,
      waitMaxMs: limits.pendingConnectionMs,
      passMaxMs: limits.enterMs,
    });
    const openPrefix = async (prefix: string, sink: ViewSink, lastItem?: string) =>
      (await import("./views/prefix-view.ts")).openPrefixView(store, clock, prefix, sink, lastItem);
    const sources: ViewSource[] = [
      fabricViewSource(store, clock),
      ...catalogViewSources(registry, clock, options.federation),
      {
        prefix: wireguardPeersView(""),
        open: (node, sink) => openPrefix(wireguardPeerKeys.servedBy(node), sink, wireguardPeerKeys.ownItem),
      },
      { prefix: heldNamesPrefix, open: (rest, sink) => openPrefix(heldNamesPrefix + rest, sink) },
      keyViewSource(registry, limits),
      nodeListViewSource(registry, clock),
      ...serviceAddressViewSources(registry, clock),
      ...(options.trust ? [trustViewSource(options.trust, store)] : []),
      ...(options.views ?? []),
    ];
    this.#hub = new ViewHub(sources, clock, limits, () => registry.tenancy.tenants.size);
    this.#grpc = this.#newGrpc({ isAuthenticated: true });
    const log = (event: ControlServerEvent) => options.log?.(event);
    const { pools, leave, http } = options;
    serveCalls(this.#grpc, {
      pools,
      leave,
      http,
      ask: (target, json, caller) =>
        caller.startsWith(serverCallerPrefix) ? this.askNode(target, json) : this.askAnyNode(target, json),
      tenantOfNode: (node) => registry.node(node)?.fabric?.tenant,
      epochOfNode: (node) => registry.node(node)?.fabric?.epoch,
      datacenter: registry.datacenter,
      calls: new CallCount(limits),
      spread: this.#spread,
      log: (method, error) => log({ kind: "callFailed", method, error }),
    });
    this.#sessions = this.#sessionContext(log);
    this.#grpc.serve(controlService.session, (stream: SessionStream) => this.#accept(stream));
    if (options.trust) serveRenewal(this.#grpc, options.trust, registry, log, options.dnsDomains);
    if (options.isOnlyServer) {
      const { signal } = this.#ending;
      keepReturningNodes({ store, clock, limits, signal }).catch((error: unknown) => {
        if (!signal.aborted) log({ kind: "keepFailed", error });
      });
    }
  }

  /**
   * Listens on `HOST:PORT` or `unix:PATH`; port 0 selects a free port. Returns the address.
   * @throws CONTROL_INSECURE, CONTROL_LISTEN_FAILED
   */
  async listen(address: string): Promise<string> {
    const { trust, name, registry, store, clock } = this.#options;
    const shared = { grpc: this.#grpc, admission: this.#admission, clock };
    if (trust && !isSocket(address)) {
      const log = (event: ControlServerEvent) => this.#options.log?.(event);
      const links = this.#newGrpc({ isAuthenticated: true });
      const unauthenticated = this.#newGrpc({ isAuthenticated: false });
      this.#options.federation?.exporter.serve(links, unauthenticated, (peer) =>
        this.#admission.passed(peer),
      );
      const listener = await listenSecurely(address, {
        ...shared,
        links,
        servers: { connect: (socket, certified) => this.#acceptServer(socket, certified?.identity) },
        unauthenticated,
        agentsMax: this.#limits.sessionsMax,
        name,
        trust,
        clusters: this.#options.clusters,
        admitServer: this.#options.admitServer,
        answerMember: this.#options.answerMember,
        onEphemeralRefused: this.#options.onEphemeralRefused,
        registry,
        store,
        log,
      });
      this.#secure.push(listener);
      return listener.address;
    }
    assertMayListen(address, this.#options.insecure ?? false);
    const { acceptQueueMax } = this.#limits;
    const graceMs = shutdownGraceMs;
    const listener = await listen(address, { ...shared, acceptQueueMax, graceMs });
    this.#plain.push(listener);
    if (isExposed(address)) this.#options.log?.({ kind: "exposed", address: listener.address });
    return listener.address;
  }

  /** Asks an agent of this server. @throws CONTROL_NODE_UNREACHED, CONTROL_LIMIT, CONTROL_TIMEOUT, the agent's error */
  askNode(node: string, json: string, order?: QuestionOrder): Promise<string> {
    return askNode(this.#table, node, json, order);
  }

  /** Like `askNode`, whichever server has the session. */
  async askAnyNode(node: string, json: string): Promise<string> {
    const { askElsewhere, registry } = this.#options;
    if (!askElsewhere || this.isConnected(node)) return this.askNode(node, json);
    if (!registry.isLive(node)) throw nodeUnreachable(node, "disconnected");
    return askElsewhere(node, json);
  }

  /** Resolves when all views have the content of this revision or a later one. Rejects with the signal's reason. */
  viewsCaughtUp(revision: number, signal: AbortSignal): Promise<void> {
    return this.#hub.caughtUp(revision, signal);
  }

  /** Returns the names of the nodes that have a session here, in lower case. */
  connectedNodes(): Iterable<string> {
    return this.#table.names();
  }

  /** Asks all agents of this server to return empty blocks, and waits for `emptyBlocksWaitMs`. */
  async askForEmptyBlocks(request: EmptyBlocksRequest): Promise<void> {
    if (this.#table.size === 0) return;
    for (const session of this.#table.values()) session.wantEmptyBlocks(request);
    await this.#options.clock.sleep(this.#limits.emptyBlocksWaitMs);
  }

  /** Sends the server's report to its agents if it has changed, and to each agent that joins later. */
  report(json: string): void {
    this.#reports.update(json);
  }

  isConnected(node: string): boolean {
    return this.#table.get(node) !== undefined;
  }

  /** Ends all current sessions with this error; their nodes reconnect. */
  endSessions(error: FabricError): void {
    for (const session of [...this.#streams]) session.end(error);
  }

  status(): {
    readonly sessions: number;
    readonly views: number;
    /** Connections without a session; `turnedAway` counts since the start. */
    readonly gate: ReturnType<AdmissionControl["status"]>;
  } {
    return { sessions: this.#table.size, views: this.#hub.size, gate: this.#admission.status() };
  }

  /** Ends all sessions. Their nodes stay alive for their TTL, which is enough to reach another server. */
  async close(): Promise<void> {
    this.#ending.abort();
    this.#admission.close();
    for (const session of [...this.#streams]) session.end(stopping());
    (await this.#tenantNodes?.catch(() => undefined))?.close();
    this.#hub.close();
    for (const listener of this.#secure) await listener.close();
    await Promise.all([
      ...this.#plain.map((listener) => listener.close()),
      this.#grpc.close(shutdownGraceMs),
    ]);
  }

  #newGrpc({ isAuthenticated }: { readonly isAuthenticated: boolean }): GrpcServer {
    const { messageMaxBytes, callsPerAgentMax, helloTimeoutMs } = this.#limits;
    return new GrpcServer({
      clock: this.#options.clock,
      deadlines: this.#deadlines,
      messageMaxBytes,
      callsPerConnectionMax: callsPerAgentMax + streamsBesideCalls,
      idleMs: helloTimeoutMs,
      isAuthenticated,
    });
  }

  #sessionContext(log: (event: ControlServerEvent) => void): SessionContext {
    const { name: server, random = Math.random, ...options } = this.#options;
    const { version, registry, writer, pools, store, clock } = options;
    return {
      server,
      version,
      registry,
      writer,
      pools,
      store,
      clock,
      random,
      log,
      hub: this.#hub,
      confinementOf: async (agent, tenant) => (await this.#openTenantNodes()).confinementOf(agent, tenant),
      table: this.#table,
      deadlines: this.#deadlines,
      joins: new JoinQueue(this.#limits.joinsMax),
      limits: this.#limits,
      pulse: options.pulse,
      spread: this.#spread,
      refusalOfRelease: options.refusalOfRelease,
      onReport: options.onReport,
      joined: (stream, session) => {
        this.#admission.passed(stream.caller.address);
        this.#reports.sendTo(session);
      },
      gone: (session) => this.#streams.delete(session),
    };
  }

  #openTenantNodes(): Promise<TenantNodes> {
    const { registry, store, clock } = this.#options;
    this.#tenantNodes ??= import("./tenants/tenant-nodes.ts")
      .then((loaded) =>
        loaded.TenantNodes.open({ hub: this.#hub, registry, store, clock, limits: this.#limits }),
      )
      .catch((error: unknown) => {
        this.#tenantNodes = undefined;
        throw error;
      });
    return this.#tenantNodes;
  }

  #acceptServer(socket: Socket, identity: PeerIdentity | undefined): void {
    const majority = this.#options.majority?.();
    this.#admission.passed(`${socket.remoteAddress}:${socket.remotePort}`);
    if (majority && identity?.kind === "node" && identity.name.startsWith(serverCallerPrefix))
      serveRevisions(socket, (note) => majority.answer(note));
    else socket.destroy();
  }

  /** An agent's work must go on without a majority of the servers, so this never rejects. */
  readonly #spread = () =>
    this.#options
      .majority?.()
      ?.spread()
      ?.catch(() => undefined);

  #accept(stream: SessionStream): void {
    if (this.#ending.signal.aborted) stream.fail(stopping());
    else if (this.#streams.size >= this.#limits.sessionsMax) stream.fail(full(this.#limits.sessionsMax));
    else this.#streams.add(new Session(stream, this.#sessions));
  }
}

/** The session, one that replaces it, and the batches of requests. */
const streamsBesideCalls = 8;
/** Time for final messages to agents; calls still in progress afterwards are aborted. */
const shutdownGraceMs = 500;

function stopping(): FabricError {
  return new FabricError(
    "CONTROL_CLOSED",
    "keep session: the server is stopping; the agent connects to another one automatically",
  );
}

function full(sessionsMax: number): FabricError {
  return new FabricError("CONTROL_LIMIT", `open session: the server already has ${sessionsMax} agents`, {
    fix: "add a server or raise limits.agents",
    details: { limit: "sessionsMax", max: sessionsMax },
  });
}
