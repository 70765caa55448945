/**
 * One link on one server: it connects to the other datacenter's servers in turn and keeps the copy of its exports.
 *
 * The state follows from the age of the copy, not from the connection, so a quick reconnection disturbs no client:
 *
 *   connected ── linkStaleAfterMs, or no server accepts ──▶ stale ── linkKeepMs ──▶ unreachable
 */
import { setMaxListeners } from "node:events";
import { type Ip, isIp, parseIp } from "../../../base/addr/index.ts";
import { lengthened, pause, RoundTrip, type Timer } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import type { LinkedDatacenter, RegistryReads } from "../../../registry/index.ts";
import { SharedRound } from "../../../store/index.ts";
import { ConnectTimeouts } from "../../grpc/connect-timeouts.ts";
import { GrpcClient } from "../../grpc/grpc-client.ts";
import { controlClientLimits } from "../../limits.ts";
import { onlyServer } from "../../server-routes.ts";
import { CertificateKeeper } from "../../trust/certificate-keeper.ts";
import { serverTls } from "../../trust/server-tls.ts";
import type { FederationContext } from "../federation-context.ts";
import type { LinkRecord } from "../federation-records.ts";
import { linkRoundTrips } from "../limits.ts";
import type { LinkState, LinkStatus, LinkSummary } from "../link-status.ts";
import { Border, type LocalRanges } from "./border.ts";
import { RoundTrips } from "./distance.ts";
import { ImportSession } from "./import-session.ts";
import { causeOf, LinkCertificate } from "./link-certificate.ts";
import { LinkServers } from "./link-servers.ts";
import { Replica } from "./replica.ts";

export interface LinkListener {
  /** These topics of the copy have changed; without topics, all of them may have. */
  changed(link: Link, topics?: ReadonlySet<string>): void;
  /** The round trip or the summary may have changed. */
  measured(): void;
}

export class Link implements LinkedDatacenter {
  readonly name: string;
  readonly certificate: LinkCertificate;
  staleSinceMs: number | undefined;
  readonly #context: FederationContext;
  readonly #listener: LinkListener;
  readonly #ending = new AbortController();
  readonly #keeper: CertificateKeeper;
  readonly #replica: Replica;
  readonly #servers: LinkServers;
  readonly #connectTimeouts: ConnectTimeouts;
  readonly #roundTrips = new RoundTrips();
  readonly #shortestTrip = new RoundTrip();
  readonly #barriers = new SharedRound(async () => (await this.#session?.barrier()) ?? false);
  readonly #attempted = Promise.withResolvers<void>();
  /** Server → the address at which it was last reached. */
  readonly #addresses = new Map<string, Ip>();
  #ranges: LocalRanges;
  #border: Border;
  #state: LinkState = "unreachable";
  #working = new AbortController();
  #client: GrpcClient | undefined;
  #session: ImportSession | undefined;
  /** The server of the current or last connection. */
  #server = "";
  #timer: Timer | undefined;
  #confirmedAtMs = Number.NEGATIVE_INFINITY;
  /** Connections that ended or failed since the last confirmation. */
  #failures = 0;
  #error: string | undefined;
  #refusal: string | undefined;

  constructor(
    name: string,
    record: LinkRecord,
    ranges: LocalRanges,
    context: FederationContext,
    listener: LinkListener,
  ) {
    this.name = name;
    this.certificate = new LinkCertificate(name, record, context);
    this.#context = {
      ...context,
      limits: lengthened(context.limits, linkRoundTrips, () => this.#shortestTrip.ms),
    };
    this.#listener = listener;
    this.#connectTimeouts = new ConnectTimeouts(context.limits.linkConnectMs);
    this.#ranges = ranges;
    this.#border = new Border(ranges, []);
    this.#replica = new Replica({
      name,
      clock: context.clock,
      bytesMax: context.limits.linkCopyBytesMax,
      signal: this.#ending.signal,
      border: () => this.#border,
      onChange: (topics) => listener.changed(this, topics),
    });
    this.#servers = new LinkServers({
      name,
      record,
      context,
      own: () => this.#ranges.nodes,
      reach: async (address, server) => {
        const client = this.#connect(address, server);
        await client.reached(context.limits.linkSilenceMs).finally(() => client.close());
      },
    });
    this.#keeper = new CertificateKeeper({
      title: `the certificate of the link to ${name}`,
      clock: context.clock,
      renewAfter: 2 / 3,
      life: () => this.certificate.life,
      // Without a session, each attempt to connect renews.
      renew: async () => this.#session && this.#renew(this.#server),
    });
    this.#working.abort();
    detach("keep a link to a datacenter", this.#run());
  }

  get catalog(): RegistryReads | undefined {
    return this.#state === "connected" || this.#state === "stale" ? this.#replica.registry : undefined;
  }

  get broken(): AbortSignal {
    return this.#working.signal;
  }

  get roundTripMs(): number | undefined {
    return this.#roundTrips.medianMs;
  }

  /** Resolves when the link has connected, or has tried each server. */
  get attempted(): Promise<void> {
    return this.#attempted.promise;
  }

  ageMs(): number {
    return Math.ceil(this.#context.clock.monotonicMs() - this.#confirmedAtMs);
  }

  async barrier(): Promise<boolean> {
    return !this.broken.aborted && this.#barriers.join();
  }

  isUsable(address: string): boolean {
    return this.#border.collision(address) === undefined;
  }

  async setRanges(ranges: LocalRanges): Promise<void> {
    this.#ranges = ranges;
    this.#border = new Border(ranges, [...this.#addresses.values()]);
    await this.#replica.translateAgain();
    this.#listener.changed(this);
  }

  summary(): LinkSummary {
    const { leftOut } = this.#replica;
    const shown = [...leftOut.values().take(this.#context.limits.leftOutShownMax)];
    return { name: this.name, state: this.#state, leftOutCount: leftOut.size, leftOut: shown };
  }

  status(): LinkStatus {
    const { roundTripMs, certificate } = this;
    const ageMs = this.ageMs();
    const error = this.#refusal ?? this.#error;
    const learnedServers = this.#servers.learned();
    const unreachedServers = this.#state === "connected" ? this.#servers.missingForFailover() : [];
    return {
      ...this.summary(),
      servers: certificate.record.servers,
      ...(learnedServers.length > 0 && { learnedServers }),
      ...(unreachedServers.length > 0 && { unreachedServers }),
      ...(roundTripMs !== undefined && { roundTripMs }),
      ...(Number.isFinite(ageMs) && { ageMs }),
      services: this.catalog?.serviceNames().size ?? 0,
      overlaps: this.#replica.about?.pools.filter((pool) => this.#border.overlaps(pool)) ?? [],
      certificateUntilMs: certificate.life.toMs,
      ...(error !== undefined && { error }),
    };
  }

  close(): void {
    this.#working.abort();
    this.#ending.abort();
    this.#timer?.cancel();
    this.#client?.close();
    this.#keeper.stop();
    this.#servers.close();
    this.#attempted.resolve();
  }

  async #run(): Promise<void> {
    const { clock, limits } = this.#context;
    const { signal } = this.#ending;
    for (let server = this.certificate.record.servers[0] ?? ""; !signal.aborted;) {
      const startMs = clock.monotonicMs();
      await this.#follow(server).catch((error: unknown) => {
        this.#error = causeOf(error);
      });
      const servers = this.#servers.addresses();
      server = servers[(servers.indexOf(server) + 1) % servers.length] ?? "";
      this.#failures += 1;
      if (this.#failures >= servers.length) this.#attempted.resolve();
      this.#updateState();
      const intervalMs = this.#refusal ? limits.linkRenewRetryMs : limits.linkRetryMs / servers.length;
      await pause(clock, Math.max(0, startMs + intervalMs - clock.monotonicMs()), signal);
    }
  }

  #connect(server: string, name?: string): GrpcClient {
    const { record } = this.certificate;
    const { messageMaxBytes } = controlClientLimits;
    const tls = onlyServer(serverTls(record.authority, record), name);
    return new GrpcClient({ server, tls, messageMaxBytes, connectTimeouts: this.#connectTimeouts });
  }

  async #follow(server: string): Promise<void> {
    const { clock, limits } = this.#context;
    const client = this.#connect(server);
    this.#client = client;
    this.#server = server;
    try {
      await client.reached(limits.linkSilenceMs).catch((error: unknown) => {
        // A server closes the connection of an expired or revoked certificate without a reason. Renewal reveals it.
        if (client.remoteAddress !== undefined)
          detach("renew the certificate of a link", this.#renew(server));
        throw error;
      });
      await this.#noteAddress(server, client.remoteAddress);
      const onConfirmed = (atMs: number, roundTripMs?: number) => this.#confirmed(server, atMs, roundTripMs);
      this.#session = new ImportSession(client, { replica: this.#replica, clock, limits, onConfirmed });
      await this.#session.run();
    } finally {
      this.#session = undefined;
      client.close();
    }
  }

  async #noteAddress(server: string, address = ""): Promise<void> {
    if (!isIp(address) || this.#addresses.get(server) === parseIp(address)) return;
    this.#addresses.set(server, parseIp(address));
    await this.setRanges(this.#ranges);
  }

  #confirmed(server: string, atMs: number, roundTripMs: number | undefined): void {
    this.#confirmedAtMs = Math.max(atMs, this.#confirmedAtMs);
    this.#failures = 0;
    this.#error = undefined;
    this.#refusal = undefined;
    this.#updateState();
    this.#servers.learn(this.#replica.about?.servers);
    if (roundTripMs === undefined) return;
    this.#roundTrips.add(roundTripMs);
    this.#shortestTrip.note(roundTripMs);
    this.#listener.measured();
    this.#attempted.resolve();
    if (this.certificate.isOutdatedBy(this.#replica.about))
      detach("renew the certificate of a link", this.#renew(server));
  }

  async #renew(server: string): Promise<void> {
    if (this.#ending.signal.aborted) return;
    await this.certificate.renew(server).catch((error: unknown) => {
      if (!this.#refusal) this.#context.log({ kind: "linkRenewalFailed", link: this.name, error });
      if (!isFabricError(error, "CONTROL_LINK_REFUSED") || this.#session) return;
      this.#refusal = error.message;
      this.#updateState();
    });
  }

  #updateState(): void {
    if (this.#ending.signal.aborted) return;
    const { clock, limits, log } = this.#context;
    const ageMs = this.ageMs();
    const nextMs = [limits.linkStaleAfterMs, limits.linkKeepMs].find((limitMs) => ageMs < limitMs);
    this.#timer?.cancel();
    if (nextMs !== undefined) this.#timer = clock.setTimer(nextMs - ageMs, () => this.#updateState());
    const state = this.#stateAt(ageMs);
    if (state === this.#state) return;
    this.#state = state;
    this.staleSinceMs = state === "stale" ? clock.wallMs() - ageMs : undefined;
    if (state === "connected") {
      this.#working = new AbortController();
      // Each blocking query adds a listener to this signal, so Node must not warn about their number.
      setMaxListeners(0, this.#working.signal);
    } else this.#working.abort();
    log({ kind: "linkChanged", link: this.name, state });
    this.#listener.changed(this);
  }

  #stateAt(ageMs: number): LinkState {
    const { linkStaleAfterMs, linkKeepMs } = this.#context.limits;
    if (this.#refusal !== undefined) return "refused";
    if (ageMs >= linkKeepMs) return "unreachable";
    const hasTriedAll = this.#failures > this.#servers.addresses().length;
    return ageMs >= linkStaleAfterMs || hasTriedAll ? "stale" : "connected";
  }
}
