/**
 * The agent's control client. It is connected to one server at a time and switches to another when that connection is
 * lost. Views and registrations outlive connections.
 *
 * A welcome starts or continues the node lease. `onJoined` is awaited before anything else may use the connection,
 * because the allocator must give up an old node lease first.
 */

import { type Clock, pause } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { Listeners } from "../../base/listeners/index.ts";
import type { AgentIdentity } from "../agent-identity.ts";
import type { UnaryInput, UnaryName, UnaryOutput } from "../control-service.ts";
import type { CallOptions } from "../grpc/grpc-client.ts";
import { type ControlClientLimits, controlClientLimits } from "../limits.ts";
import type { Hello, ServerMessage } from "../proto/gen/fabric_pb.ts";
import { answerQuestion } from "./answer-question.ts";
import type { ControlClientOptions, ControlEvent, ControlState, ServerWelcome } from "./client-contract.ts";
import type { Connection } from "./connection.ts";
import { Connector } from "./connector.ts";
import { type Attempts, firstReached } from "./first-reached.ts";
import { helloOf, readWelcome, viewMessageOf } from "./greeting.ts";
import { HttpCalls } from "./http-calls.ts";
import { OpenCalls } from "./open-calls.ts";
import { RegistrationSync } from "./registration-sync.ts";
import {
  backoffAfter,
  fixedServers,
  ServerChoice,
  type ServerList,
  type SessionEnd,
} from "./server-choice.ts";
import { SilenceTimeout } from "./silence-timeout.ts";
import { StoreContact } from "./store-contact.ts";
import { StoreRefusals } from "./store-refusals.ts";
import { joinFailure, moved, unavailable } from "./unavailable.ts";
import type { ViewHandle } from "./view-handle.ts";
import { ViewTable } from "./view-table.ts";

export class ControlClient {
  readonly node: AgentIdentity;
  readonly http: HttpCalls;
  readonly #options: ControlClientOptions;
  readonly #limits: ControlClientLimits;
  readonly #clock: Clock;
  readonly #random: () => number;
  readonly #servers: ServerList;
  readonly #connector: Connector;
  readonly #views: ViewTable;
  readonly #sync: RegistrationSync | undefined;
  readonly #silenceTimeout: SilenceTimeout;
  readonly #store: StoreContact;
  readonly #calls: OpenCalls;
  readonly #ending = new AbortController();
  readonly #listeners = new Listeners<[state: ControlState]>();
  #running: Promise<void> | undefined;
  #connection: Connection | undefined;
  #welcome: ServerWelcome | undefined;
  #connected = false;
  #sinceMs: number;
  #lastContactAtMs: number | undefined;
  #lastAllowanceMs = 0;
  #address: string;
  #error: FabricError | undefined;
  #serverReport: string | undefined;
  /** Ends the current session. */
  #lose: (error: FabricError) => void = noop;
  #moveTo: string | undefined;
  readonly #refusals = new StoreRefusals();
  #waiting = new AbortController();

  constructor(options: ControlClientOptions) {
    const { servers, clock, random = Math.random, cache, registrations } = options;
    const limits = { ...controlClientLimits, ...options.limits };
    this.node = options.node;
    this.#options = options;
    this.#limits = limits;
    this.#clock = clock;
    this.#random = random;
    this.#sinceMs = clock.monotonicMs();
    this.#servers = "all" in servers ? servers : fixedServers(servers);
    this.#address = this.#servers.all()[0] ?? "";
    this.#silenceTimeout = new SilenceTimeout(limits, () => this.#servers.others(this.#address).length > 0);
    this.#connector = new Connector({
      ...options,
      servers: this.#servers,
      limits,
      hello: () => this.#hello(),
      onRefused: (address, error) => this.#refused(address, error),
    });
    this.#store = new StoreContact(clock);
    this.#calls = new OpenCalls(limits, () => this.#connection?.streams ?? 0);
    this.http = new HttpCalls({
      client: this,
      calls: this.#calls,
      timeoutMs: limits.httpTimeoutMs,
      welcome: () => this.#welcome,
      connectionFor: (action) => this.#connectionFor(action),
    });
    const onFailure = (action: string, error: unknown) => this.#log({ kind: "failed", action, error });
    this.#views = new ViewTable({ clock, limits, cache, onFailure });
    this.#sync =
      registrations &&
      new RegistrationSync({
        source: registrations,
        clock,
        random,
        limits,
        onFailure: (error) => onFailure("sync registrations", error),
      });
  }

  /** Starts connecting and reconnects until `close`. */
  start(): void {
    this.#running ??= this.#run();
  }

  /** Replaces the session immediately, by default because `node` has changed. */
  rejoin(reason = "the address or key of the node changed"): void {
    this.#waiting.abort();
    this.#lose(unavailable(`keep session: ${reason}`, undefined));
  }

  /** Ends the session, and begins the next one at this server. */
  moveTo(address: string, reason: string): void {
    this.#moveTo = address;
    this.#lose(moved(address, reason));
  }

  /** Applies a change of the list of servers to the current session: with another server, silence is tolerated less. */
  serversChanged(): void {
    this.#connection?.recheckSilence();
  }

  /** True while a write or a stream is in progress, which the end of the session would break. */
  get isBusy(): boolean {
    return !this.#calls.areRepeatable;
  }

  /** The additional time that a wait for a distant server and its store should get; 0 on a LAN. Outlasts a connection. */
  get allowanceMs(): number {
    return Math.max(this.#connection?.allowanceMs ?? 0, this.#connected ? 0 : this.#lastAllowanceMs);
  }

  /** As in `state`, for callers that ask with each request. */
  get welcome(): ServerWelcome | undefined {
    return this.#welcome;
  }

  get state(): ControlState {
    const lastContactAtMs = this.#connection?.lastContactAtMs || this.#lastContactAtMs;
    return {
      connected: this.#connected,
      address: this.#address,
      sinceMs: this.#sinceMs,
      lastContactMs: lastContactAtMs === undefined ? undefined : this.#clock.monotonicMs() - lastContactAtMs,
      storeSilentMs: this.#store.silentMs,
      welcome: this.#welcome,
      serverReport: this.#serverReport,
      error: this.#error,
      views: this.#views.size,
      reachedCallsMax: this.#calls.reachedLimit,
    };
  }

  /**
   * Notifies the listener when the connection, or the server's connection to its store, is lost or restored. Returns a
   * function that unsubscribes.
   */
  onState(listener: (state: ControlState) => void): () => void {
    return this.#listeners.add(listener);
  }

  /**
   * Works without a connection too: the view then comes from the cache, or arrives after the next connection.
   * @throws CONTROL_LIMIT
   */
  subscribe(view: string): ViewHandle {
    return this.#views.open(view);
  }

  /** Makes room for the views that the policies of so many tenants can need. */
  reserveViews(tenantCount: number): void {
    this.#views.tenantCount = tenantCount;
  }

  /** Resolves when the server holds all current registrations. @throws CONTROL_UNAVAILABLE, the server's refusal */
  flushRegistrations(): Promise<number> {
    return this.#sync?.flush() ?? Promise.resolve(0);
  }

  get hasUnsentRegistrations(): boolean {
    return this.#sync?.isSynced === false;
  }

  /** Returns a function that tells whether one of the views that are open now still waits for its content. */
  viewsBehind(): () => boolean {
    return this.#views.behind();
  }

  /** Sends the node's report to the connected server. The caller sends it again after each welcome. */
  report(json: string): void {
    if (!this.#connected) return;
    this.#connection?.send({ case: "report", value: { $typeName: "heddle.control.v1.Report", json } });
  }

  /**
   * Makes a unary call on the current connection. A response after the deadline is dropped.
   * `isPartOfJoin`: `onJoined` waits for it.
   */
  async call<Name extends UnaryName>(
    name: Name,
    request: UnaryInput<Name>,
    options: Omit<CallOptions, "timeoutMs"> & {
      readonly timeoutMs?: number;
      readonly isPartOfJoin?: boolean;
    },
  ): Promise<UnaryOutput<Name>> {
    const { action, timeoutMs = this.#limits.callTimeoutMs, signal } = options;
    const connection = (options.isPartOfJoin && this.#connection) || this.#connectionFor(action);
    return this.#calls.during(request, () => connection.call(name, request, { action, timeoutMs, signal }));
  }

  /** With `goodbye` the node is marked dead immediately; otherwise when its TTL expires. */
  async close(options: { readonly goodbye?: boolean } = {}): Promise<void> {
    if (this.#ending.signal.aborted) return;
    const closed = new FabricError("CONTROL_CLOSED", "use the control client: it is closed; open a new one");
    this.#ending.abort(closed);
    this.#error = closed;
    await this.#connection?.close(options.goodbye ?? false);
    await this.#running;
    this.#sync?.close();
    await this.#views.close();
  }

  #connectionFor(action: string): Connection {
    if (!this.#connected || !this.#connection) throw unavailable(action, this.#error);
    this.#calls.assertRoom(action);
    return this.#connection;
  }

  async #run(): Promise<void> {
    const { signal } = this.#ending;
    const attempts: Attempts<Connection> = {
      begin: (address) => this.#begin(address),
      failed: (address, error) => this.#refused(address, joinFailure(error)),
      clock: this.#clock,
      random: this.#random,
      limits: this.#limits,
      signal,
    };
    const choice = new ServerChoice(this.#servers);
    while (!signal.aborted) {
      const backoff = backoffAfter(this.#error, this.#options.nodeCount, this.#limits);
      const waitMs = choice.waitMs(backoff, this.#random);
      this.#waiting = new AbortController();
      const over = AbortSignal.any([signal, this.#waiting.signal]);
      if (waitMs > 0) await pause(this.#clock, waitMs, over);
      if (signal.aborted) return;
      const connection = (await firstReached(choice.next(), attempts))?.candidate;
      if (connection) choice.ended(connection.server, await this.#session(connection), this.#limits);
      else choice.noneReached();
      if (this.#moveTo !== undefined) choice.prefer(this.#moveTo);
      this.#moveTo = undefined;
    }
  }

  async #begin(address: string): Promise<Connection | undefined> {
    this.#address = address;
    const connection = await this.#connector.connect(address, {
      onMessage: (kind) => this.#receive(connection as Connection, kind),
      onLost: (error) => connection === this.#connection && this.#lose(error),
      silenceTimeoutMs: (intervalMs, maxMs) => this.#silenceTimeout.ms(intervalMs, maxMs, this.#store),
    });
    return connection;
  }

  /** Runs one connection from the hello to its end. */
  async #session(connection: Connection): Promise<SessionEnd> {
    const address = connection.server;
    const losing = Promise.withResolvers<FabricError>();
    this.#address = address;
    this.#connection = connection;
    this.#store.reset();
    this.#lose = losing.resolve;
    const ending = () => losing.resolve(this.#ending.signal.reason as FabricError);
    this.#ending.signal.addEventListener("abort", ending, { once: true });
    const failed = this.#join(connection).then(() => losing.promise, joinFailure);
    const error = await Promise.race([losing.promise, failed]);
    this.#ending.signal.removeEventListener("abort", ending);
    const lastedMs = this.#connected ? this.#clock.monotonicMs() - this.#sinceMs : 0;
    this.#silenceTimeout.ended(lastedMs, connection.isSilent);
    if (this.#connected) this.#disconnected(address, error);
    else this.#refused(address, error);
    await connection.close(false);
    this.#connection = undefined;
    this.#serverReport = undefined;
    this.#refusals.note(error);
    if (error.code === "IPAM_RECOVERING") await this.#connector.reportInventory(address, this.#ending.signal);
    return { lastedMs, code: error.code };
  }

  async #searchOtherServer(connection: Connection): Promise<void> {
    const isOver = () => connection.lost !== undefined || this.#connection !== connection;
    const found = await this.#connector.findOtherServer(connection.server, isOver);
    if (found !== undefined && !isOver())
      this.moveTo(found, `server ${connection.server} has lost its store`);
  }

  async #join(connection: Connection): Promise<void> {
    const sentAtMs = this.#clock.monotonicMs();
    const welcome = readWelcome(await connection.open(this.#hello()), sentAtMs);
    this.#refusals.assertCurrent(welcome);
    await this.#options.onJoined?.(welcome);
    if (connection.lost) throw connection.lost;
    this.#welcome = welcome;
    this.#refusals.isLeaseForeign = false;
    this.#connected = true;
    this.#error = undefined;
    this.#sinceMs = this.#clock.monotonicMs();
    this.#views.recordContact();
    this.#views.connected(welcome, (request) => connection.send(viewMessageOf(request)));
    this.#sync?.connected((sequence, body) => {
      connection.send({
        case: "registrations",
        value: { $typeName: "heddle.control.v1.Registrations", sequence, body },
      });
    });
    this.#log({ kind: "connected", address: connection.server, welcome });
    this.#listeners.notify(this.state);
  }

  #hello(): Hello {
    const hello = helloOf(this.#options, this.#welcome);
    const joinsAsNew = this.#refusals.isLeaseForeign && !this.#options.hasContainers?.();
    return joinsAsNew ? { ...hello, storeId: "", epoch: 0n } : hello;
  }

  #receive(connection: Connection, kind: ServerMessage["kind"]): void {
    this.#views.recordContact();
    switch (kind.case) {
      case "view":
        this.#views.receive(kind.value);
        return;
      case "registrationsAck":
        this.#sync?.acknowledged(kind.value);
        return;
      case "renewed": {
        const { sequence, epoch, reclaimAfterMs, renewal } = kind.value;
        const sentAtMs = connection.sentAtMs(sequence);
        if (sentAtMs === undefined) return;
        this.#options.onRenewed?.({
          epoch: Number(epoch),
          reclaimAfterMs: Number(reclaimAfterMs),
          ...(renewal > 0n && { renewal: Number(renewal) }),
          sentAtMs,
        });
        return;
      }
      case "emptyBlocksWanted":
        this.#options.onEmptyBlocksWanted?.({ network: kind.value.network, deleting: kind.value.deleting });
        return;
      case "question":
        detach(
          "answer a question of a server",
          answerQuestion(kind.value, this.#options.onQuestion).then((answer) => connection.send(answer)),
        );
        return;
      case "report":
        this.#serverReport = kind.value.json;
        this.#options.onReport?.(connection.server, kind.value.json);
        return;
      case "storeLost":
        if (this.#store.lost(Number(kind.value.silentMs)) && this.#connected)
          this.#listeners.notify(this.state);
        detach("look for another server", this.#searchOtherServer(connection));
        return;
      case "heartbeat":
        if (this.#store.heartbeat()) this.#listeners.notify(this.state);
        return;
      case "welcome":
      case undefined:
        return;
      default:
        kind satisfies never;
    }
  }

  #disconnected(address: string, error: FabricError): void {
    this.#connected = false;
    this.#error = error;
    this.#sinceMs = this.#clock.monotonicMs();
    this.#lastContactAtMs = this.#connection?.lastContactAtMs;
    this.#lastAllowanceMs = this.#connection?.allowanceMs ?? 0;
    this.#views.disconnected();
    this.#sync?.disconnected(error);
    this.#log({ kind: "disconnected", address, error });
    this.#listeners.notify(this.state);
  }

  #refused(address: string, error: FabricError): void {
    this.#error = error;
    this.#log({ kind: "refused", address, error });
  }

  #log(event: ControlEvent): void {
    this.#options.log?.(event);
  }
}

function noop(): void {}
