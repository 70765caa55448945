/**
 * One agent's stream: hello, join, then heartbeats, views and registrations until either side ends it.
 *
 * A join writes in this order: the node lease, its catalog record (which contains the epoch), its liveness, and then
 * sends the welcome. A failed step ends the stream with the error. Earlier steps are not undone, because the agent
 * retries. The instances of a node that was down stay critical until its first sync (registry/catalog/sync-check.ts).
 */
import { create } from "@bufbuild/protobuf";
import {
  allowanceMs,
  type Clock,
  type Deadline,
  type Deadlines,
  type Due,
  type Timer,
} from "../../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import { type EmptyBlocksRequest, isGathering } from "../../../ipam/index.ts";
import type { NodeSync, RegistryReads, RegistryWrites } from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";
import type { MessageReader } from "../../grpc/message-stream.ts";
import type { ServerCall } from "../../grpc/server-call.ts";
import type { ControlServerLimits } from "../../limits.ts";
import {
  type AgentMessage,
  EmptyBlocksWantedSchema,
  HeartbeatSchema,
  type Hello,
  type Registrations,
  RegistrationsAckSchema,
  RenewedSchema,
  type ServerMessage,
  StoreLostSchema,
} from "../../proto/gen/fabric_pb.ts";
import { asFabricError } from "../../wire-error.ts";
import type { PoolService } from "../calls/pool-service.ts";
import { Subscriptions } from "../views/subscriptions.ts";
import type { ViewHub } from "../views/view-hub.ts";
import type { JoinQueue } from "./join-queue.ts";
import { Liveness, type Pulse, renewDuringJoin } from "./liveness.ts";
import { NodeLeaseRenewal } from "./node-lease-renewal.ts";
import { NodeQuestions, nodeUnreachable, type QuestionOrder } from "./node-questions.ts";
import { type HelloNode, nodeRecordOf, readClaims, readHello } from "./read-hello.ts";
import { handleRegistrations } from "./registrations.ts";
import type { ReportOrder } from "./report-sender.ts";
import { SendQueue } from "./send-queue.ts";
import { broken, type ReceivedReport, type SessionEvent, silent } from "./session-events.ts";
import type { SessionTable } from "./session-table.ts";
import { welcomeOf } from "./welcome.ts";

/** The part of the stream that a session uses. */
export type SessionStream = Pick<
  ServerCall<AgentMessage, ServerMessage>,
  "caller" | "read" | "writeFrame" | "end" | "fail"
>;

/** The limits of the session of a tenant's node. */
export interface Confinement {
  /** Has only the items that the tenant may see. */
  readonly hub: ViewHub;
  /** Returns the registrations that the tenant may make. */
  readonly admit: (sync: NodeSync) => NodeSync;
}

export interface SessionContext {
  readonly server: string;
  readonly version: string;
  readonly registry: RegistryReads;
  readonly writer: RegistryWrites;
  /** Resolves when the reads of all servers see what this one has written. */
  readonly spread?: () => Promise<void> | undefined;
  readonly pools: PoolService;
  readonly store: Store;
  readonly pulse?: Pulse | undefined;
  readonly hub: ViewHub;
  readonly confinementOf: (agent: HelloNode, tenant: string) => Promise<Confinement>;
  /** Returns the refusal of an agent whose release is too old. It is asked at each heartbeat too, because the level can rise. */
  readonly refusalOfRelease?: ((agent: HelloNode) => FabricError | undefined) | undefined;
  readonly table: SessionTable<Session>;
  readonly joins: JoinQueue;
  readonly clock: Clock;
  /** Deadlines of all sessions, based on `clock`. */
  readonly deadlines: Deadlines;
  readonly random: () => number;
  readonly limits: ControlServerLimits;
  readonly log: (event: SessionEvent) => void;
  readonly onReport?: ((report: ReceivedReport) => void) | undefined;
  /** Called after the welcome. */
  readonly joined: (stream: SessionStream, session: Session) => void;
  /** Called when the stream ends. */
  readonly gone: (session: Session) => void;
}

type Phase =
  | { readonly kind: "new" | "joining" | "closed" }
  | {
      readonly kind: "open";
      readonly agent: HelloNode;
      readonly renewal: NodeLeaseRenewal;
      readonly live: Liveness;
    };

export class Session implements Due, MessageReader<AgentMessage> {
  readonly #stream: SessionStream;
  readonly #context: SessionContext;
  readonly #sendQueue: SendQueue;
  #subscriptions: Subscriptions;
  #admit: Confinement["admit"] | undefined;
  #phase: Phase = { kind: "new" };
  /** V8 changes a number in place only in a field that never held `undefined`. */
  #contactAtMs = 0;
  /** The additional time that a distant agent may be silent. */
  #allowedMs = 0;
  /** Timeout for the hello. */
  #deadline: Timer | undefined;
  readonly #silenceCheck: Deadline;
  #unsentReport: Uint8Array | undefined;
  #agent: HelloNode | undefined;
  #registrations: Promise<void> = Promise.resolve();
  #registrationsPending = 0;
  /** True after an answer to which the agent responds with all its registrations. */
  #expectsFullSync = false;
  /** Created for the first question, because most agents are never asked. */
  #questions: NodeQuestions | undefined;

  constructor(stream: SessionStream, context: SessionContext) {
    const { clock, limits, hub } = context;
    this.#stream = stream;
    this.#context = context;
    this.#sendQueue = new SendQueue(stream, limits.sendWindowBytes);
    this.#subscriptions = new Subscriptions(hub, this.#sendQueue, clock, limits);
    this.#contactAtMs = clock.monotonicMs();
    this.#silenceCheck = context.deadlines.of(this);
    this.#deadline = clock.setTimer(limits.helloTimeoutMs, () => this.end(silent("hello")));
    stream.read(this);
  }

  get id(): string | undefined {
    return this.#agent?.id;
  }

  /** Kernel id of the agent. */
  get kernel(): string | undefined {
    return this.#agent?.kernel;
  }

  get isConfined(): boolean {
    return this.#agent?.tenant !== undefined;
  }

  get views(): number {
    return this.#subscriptions.size;
  }

  /** Ends the stream, with the error if given. The node stays alive for its TTL unless the agent said goodbye. */
  end(error: FabricError | undefined, goodbye = false): void {
    const phase = this.#phase;
    if (phase.kind === "closed") return;
    this.#phase = { kind: "closed" };
    this.#deadline?.cancel();
    this.#silenceCheck.cancel();
    this.#subscriptions.close();
    this.#questions?.close();
    this.#sendQueue.close();
    const { table, log } = this.#context;
    if (this.#agent) table.remove(this.#agent.name, this);
    if (phase.kind === "open") {
      phase.live.stop(goodbye).catch((cause) => this.#failed("end liveness", cause));
      log({ kind: "left", node: phase.agent.name, error });
    }
    if (error) this.#stream.fail(error);
    else this.#stream.end();
  }

  /**
   * Checks for silence. A second check follows before the session ends, because messages may have arrived while this
   * process was busy.
   */
  due(): void {
    if (this.#isClosed()) return;
    const leftMs = this.#silenceLeftMs();
    const { deadAfterMs, liveTtlMs } = this.#context.limits;
    if (leftMs > deadAfterMs && this.#phase.kind === "open") this.#phase.live.renewIfDue();
    if (leftMs > 0) {
      this.#silenceCheck.set(this.#allowedMs > 0 ? Math.min(leftMs, liveTtlMs / 10) : leftMs);
    } else {
      this.#deadline = this.#context.clock.setTimer(0, () => {
        if (this.#silenceLeftMs() > 0) this.due();
        else this.end(silent("heartbeat"));
      });
    }
  }

  wantEmptyBlocks({ network, deleting }: EmptyBlocksRequest): void {
    if (this.#phase.kind !== "open") return;
    const value = create(EmptyBlocksWantedSchema, { network, deleting });
    this.#sendQueue.send(`emptyBlocksWanted/${network}`, { case: "emptyBlocksWanted", value });
  }

  report(frame: Uint8Array, order: ReportOrder): void {
    this.#unsentReport = order === "at once" ? undefined : frame;
    if (order === "at once" && this.#phase.kind === "open") this.#sendQueue.sendFrame("report", frame);
  }

  /**
   * Asks the agent a question of another node, and returns the answer.
   * @throws CONTROL_NODE_UNREACHED, CONTROL_LIMIT, CONTROL_TIMEOUT, the agent's error
   */
  async ask(json: string, order?: QuestionOrder): Promise<string> {
    const { clock, limits } = this.#context;
    if (this.#phase.kind !== "open" || !this.#agent) throw nodeUnreachable(this.#agent?.name ?? "", "absent");
    this.#questions ??= new NodeQuestions(this.#agent.name, clock, limits, (value, wanted) => {
      const slot = `question/${value.number}`;
      if (wanted === "at once") return this.#sendQueue.send(slot, { case: "question", value });
      this.#subscriptions.flush();
      this.#sendQueue.sendAfterViews(slot, { case: "question", value });
    });
    return this.#questions.ask(json, order);
  }

  ended(): void {
    this.end(undefined);
  }

  gone(): void {
    this.end(undefined);
    this.#context.gone(this);
  }

  message({ kind }: AgentMessage): void {
    const phase = this.#phase;
    if (phase.kind === "closed") return;
    this.#contactAtMs = this.#context.clock.monotonicMs();
    if (kind.case === "hello") {
      if (phase.kind !== "new") {
        this.end(broken("a second hello"));
        return;
      }
      this.#phase = { kind: "joining" };
      this.#deadline?.cancel();
      this.#deadline = undefined;
      this.#sendHeartbeat();
      const join = () => {
        const renewal = renewDuringJoin(kind.value.node, this.#context, this.#context.limits.liveTtlMs);
        return this.#join(kind.value).finally(() => renewal.cancel());
      };
      this.#context.joins
        .take(() => this.#isClosed(), join)
        .catch((error: unknown) => {
          if (this.#phase.kind !== "closed") this.#failed("join", error);
          this.end(asFabricError(error));
        });
      return;
    }
    if (phase.kind !== "open") {
      this.end(broken("a message before the welcome"));
      return;
    }
    switch (kind.case) {
      case "heartbeat": {
        const refusal = this.#context.refusalOfRelease?.(phase.agent);
        if (refusal) {
          this.end(refusal);
          return;
        }
        this.#reportStoreLost(phase.live);
        this.#allowedMs = allowanceMs(kind.value.roundTripMs);
        this.#sendHeartbeat(kind.value.sequence, phase.live.allowsFor(kind.value.roundTripMs));
        if (this.#unsentReport) this.report(this.#unsentReport, "at once");
        phase.live.heartbeat(kind.value.roundTripMs);
        phase.renewal.heartbeat(kind.value.sequence);
        return;
      }
      case "subscribe":
        this.#subscriptions.subscribe(kind.value, phase.agent.name);
        return;
      case "unsubscribe":
        this.#subscriptions.unsubscribe(kind.value.view);
        return;
      case "registrations":
        this.#queueRegistrations(kind.value, phase.agent.name, phase.renewal.epoch);
        return;
      case "answer":
        this.#questions?.answered(kind.value);
        return;
      case "report":
        if (Buffer.byteLength(kind.value.json) > this.#context.limits.reportMaxBytes) return;
        this.#context.onReport?.({ node: phase.agent.name, json: kind.value.json, liveness: phase.live });
        return;
      case "goodbye":
        this.end(undefined, true);
        return;
      case undefined:
        // Messages that a later release added are ignored.
        return;
      default:
        kind satisfies never;
    }
  }

  async #join(hello: Hello): Promise<void> {
    const { table, pools, writer, registry, store, pulse, clock, limits, random } = this.#context;
    const agent = readHello(hello, this.#stream.caller.certified);
    const refusal = this.#context.refusalOfRelease?.(agent);
    if (refusal) return this.end((await isGathering(store)) ? reportWanted(agent) : refusal);
    const held = readClaims(hello);
    table.add(agent, this);
    this.#agent = agent;
    if (agent.tenant !== undefined) {
      const { hub, admit } = await this.#context.confinementOf(agent, agent.tenant);
      if (this.#isClosed()) return;
      this.#subscriptions = new Subscriptions(hub, this.#sendQueue, clock, limits);
      this.#admit = admit;
    }
    const { storeId } = hello;
    const previousEpoch = storeId !== "" && hello.epoch > 0n ? Number(hello.epoch) : undefined;
    const checking = pools.unconfirmed(
      agent.name,
      previousEpoch ?? 0,
      previousEpoch === undefined ? [] : held,
    );
    const [nodeLease, unconfirmed] = await Promise.all([
      previousEpoch === undefined
        ? pools.joinNode(agent.name)
        : pools.joinNode(agent.name, previousEpoch, storeId, {
            renewal: Number(hello.renewal),
            unconfirmed: checking,
            isOfTenant: agent.tenant !== undefined,
            isStoreShared: hello.storeIsShared,
          }),
      checking,
    ]);
    const isTakenOver =
      storeId !== store.id && nodeLease.epoch === previousEpoch && nodeLease.madeIn === storeId;
    if (this.#isClosed()) return; // A later session may have written a newer record.
    this.#sendHeartbeat();
    await writer.upsertNode(nodeRecordOf(agent, registry.datacenter, nodeLease.epoch));
    const onFailure = (error: unknown) => {
      if (isFabricError(error, "IPAM_STALE_EPOCH")) this.end(error);
      else this.#failed("keep the node alive", error);
    };
    const confirm = () => pools.confirmNodeLease(agent.name, nodeLease.epoch);
    const live = new Liveness(agent.name, {
      store,
      writer,
      registry,
      clock,
      pulse,
      ttlMs: limits.liveTtlMs,
      confirm,
      awaitsSync: () =>
        this.#phase.kind !== "open" || (this.#expectsFullSync && this.#registrationsPending === 0),
      onFailure,
    });
    if (this.#isClosed()) return;
    this.#sendHeartbeat();
    await live.start();
    if (this.#isClosed()) return live.stop(false);
    const renewal = new NodeLeaseRenewal(agent.name, nodeLease, {
      pools,
      clock,
      random,
      renewEveryMs: limits.renewEveryMs,
      onRenewed: (sequence, renewed) => {
        const { epoch, reclaimAfterMs } = renewed;
        const value = create(RenewedSchema, {
          sequence,
          epoch: BigInt(epoch),
          reclaimAfterMs: BigInt(reclaimAfterMs),
          renewal: BigInt(renewed.renewal),
        });
        this.#sendQueue.send("renewed", { case: "renewed", value });
      },
      onEnded: (error) => this.end(error),
      onFailure: (error) => this.#failed("renew the node lease", error),
    });
    this.#phase = { kind: "open", agent, renewal, live };
    // The agent sends nothing while it waits for the welcome.
    this.#contactAtMs = clock.monotonicMs();
    this.due();
    const value = welcomeOf(this.#context, nodeLease, {
      takenOver: isTakenOver,
      // In a new epoch, the node claims everything again.
      unconfirmed:
        nodeLease.epoch === previousEpoch
          ? unconfirmed.flatMap(({ prefix, lacksNetwork }) => (lacksNetwork ? [] : prefix))
          : [],
    });
    this.#sendQueue.send("welcome", { case: "welcome", value });
    this.#reportStoreLost(live);
    this.#context.joined(this.#stream, this);
    this.#context.log({ kind: "joined", node: agent.name, epoch: nodeLease.epoch });
  }

  /** Answers a heartbeat. Before the welcome, the number 0 tells the agent that its join goes on at a distant store. */
  #sendHeartbeat(sequence = 0n, allowsDistance = false): void {
    const { roundTripMs = 0 } = this.#context.registry.contact();
    if (sequence === 0n && roundTripMs === 0 && this.#phase.kind !== "open") return;
    const value = { $typeName: HeartbeatSchema.typeName, sequence, roundTripMs, allowsDistance };
    this.#sendQueue.send("heartbeat", { case: "heartbeat", value });
  }

  /** Reports the older of the last renewal and the last contact with the store. A renewal may wait for a lost leader. */
  #reportStoreLost(live: Liveness): void {
    const { registry, limits } = this.#context;
    const { lastContactMs, roundTripMs } = registry.contact();
    const allowedMs = live.isHeld ? allowanceMs(roundTripMs) : 0;
    if (Math.max(live.sinceRenewalMs - allowedMs, lastContactMs - allowedMs / 2) < limits.liveTtlMs / 2)
      return;
    const silentMs = Math.max(live.sinceRenewalMs, lastContactMs);
    const value = create(StoreLostSchema, { silentMs: BigInt(Math.round(silentMs)) });
    this.#sendQueue.send("storeLost", { case: "storeLost", value });
  }

  #silenceLeftMs(): number {
    const { clock, limits } = this.#context;
    return this.#contactAtMs + limits.deadAfterMs + this.#allowedMs - clock.monotonicMs();
  }

  #queueRegistrations(message: Registrations, node: string, epoch: number): void {
    const { registrationsPendingMax } = this.#context.limits;
    if (this.#registrationsPending >= registrationsPendingMax) {
      this.end(broken("registrations without waiting"));
      return;
    }
    this.#registrationsPending += 1;
    const { registry, writer } = this.#context;
    this.#registrations = this.#registrations.then(async () => {
      const answer = await handleRegistrations(
        { registry, writer, node, epoch, admit: this.#admit },
        message,
      );
      await this.#context.spread?.();
      this.#registrationsPending -= 1;
      this.#expectsFullSync = !answer.inSync;
      const { sequence } = message;
      const value = create(RegistrationsAckSchema, {
        ...answer,
        sequence,
        revision: BigInt(answer.revision),
      });
      if (this.#phase.kind === "open")
        this.#sendQueue.send(`ack/${sequence}`, { case: "registrationsAck", value });
    });
  }

  #isClosed(): boolean {
    return this.#phase.kind === "closed";
  }

  #failed(action: string, error: unknown): void {
    this.#context.log({ kind: "failed", node: this.#agent?.name ?? "", action, error });
  }
}

/** The refusal of an old agent during a recovery. Its code makes the agent report its addresses, which the recovery needs. */
function reportWanted({ name }: HelloNode): FabricError {
  return new FabricError("IPAM_RECOVERING", `join node "${name}": a recovery is running`, {
    fix: "complete it, and upgrade Heddle on that host",
  });
}
