/**
 * One server process: the real address plan, registry, sessions, views, calls and leader tasks, on a
 * simulated store connection and with a wire instead of gRPC. It retries its startup until the store
 * responds.
 */
import { create } from "@bufbuild/protobuf";
import { parseIp } from "../../../base/addr/index.ts";
import { Deadlines } from "../../../base/clock/index.ts";
import type { FabricError } from "../../../base/errors/index.ts";
import { FrameReader } from "../../../base/grpc/index.ts";
import type { UnaryInput, UnaryName, UnaryOutput } from "../../../control/control-service.ts";
import type { MessageReader } from "../../../control/grpc/message-stream.ts";
import { controlServerLimits } from "../../../control/index.ts";
import { type AgentMessage, AgentMessageSchema } from "../../../control/proto/gen/fabric_pb.ts";
import { CallCount } from "../../../control/server/calls/call-count.ts";
import { type UnaryCalls, unaryCalls } from "../../../control/server/calls/unary-calls.ts";
import { JoinQueue } from "../../../control/server/session/join-queue.ts";
import { Session, type SessionContext, type SessionStream } from "../../../control/server/session/session.ts";
import { SessionTable } from "../../../control/server/session/session-table.ts";
import { catalogViewSources } from "../../../control/server/views/catalog-view-sources.ts";
import { fabricViewSource } from "../../../control/server/views/fabric-view-source.ts";
import { ViewHub } from "../../../control/server/views/view-hub.ts";
import { toWireStatus } from "../../../control/wire-error.ts";
import { nodeContact } from "../../../daemon/server/node-contact.ts";
import { watchRecovery } from "../../../daemon/server/recovery.ts";
import { runSingletons } from "../../../daemon/server/singletons.ts";
import { type EmptyBlocksRequest, PoolAuthority, Recovery } from "../../../ipam/index.ts";
import type { Store } from "../../../store/index.ts";
import { KeysServer, type OpenRegistry } from "./keys-server.ts";
import type { Life } from "./life.ts";
import { quietLog } from "./quiet-log.ts";
import type { Simulation } from "./simulation-state.ts";
import { storeLink } from "./store-link.ts";
import type { Wire } from "./wire.ts";

export interface ToAgent {
  readonly message: (bytes: Uint8Array) => void;
  readonly status: (status: unknown) => void;
}

/** Speed-up of the clock that reclaims blocks, for a planted bug. */
const clockSpeedup = 2;

export class ServerProcess {
  readonly pools: PoolAuthority;
  readonly keys: KeysServer;
  readonly #simulation: Simulation;
  readonly #life: Life;
  readonly #store: Store;
  #sessions: SessionContext | undefined;
  #calls: UnaryCalls | undefined;

  constructor(simulation: Simulation, life: Life) {
    const { store, network, scheduler, bug, pace } = simulation;
    const { clock } = life;
    this.#simulation = simulation;
    this.#life = life;
    this.#store = storeLink({
      store,
      life,
      network,
      scheduler,
      resumesLate: bug === "late resume",
      outlivesLease: bug === "no lease",
    });
    const ahead = { ...clock, monotonicMs: () => clock.monotonicMs() * clockSpeedup };
    const self = { name: life.machine.name, address: parseIp("192.0.2.1") };
    this.pools = new PoolAuthority(this.#store, bug === "early reclaim" ? ahead : clock, {
      reclaimAfterMs: pace.reclaimAfterMs,
      askForEmptyBlocks: (request) => this.#askForEmptyBlocks(request),
      isEphemeral: async (node) => simulation.ephemeral.includes(node),
      contact: () => (this.keys.open ? nodeContact(this.keys.open.registry, self) : "none"),
    });
    // The real method imports a module, which would take a time that the seed does not decide.
    this.pools.restate = (...report) => new Recovery(this.#store, clock).restate(...report);
    this.keys = new KeysServer(simulation, life, this.#store, (open) => this.#serve(open));
  }

  /** Returns the receiver of the agent's messages, or undefined while the server is not listening. */
  accept(wire: Wire, toAgent: ToAgent): ((kind: AgentMessage["kind"]) => void) | undefined {
    if (!this.#sessions) return undefined;
    const stream = new WireStream(wire, this.#life, toAgent);
    new Session(stream, this.#sessions);
    return (kind) => stream.receive(create(AgentMessageSchema, { kind }));
  }

  /** @throws the status that gRPC would carry */
  async call<Name extends UnaryName>(name: Name, request: UnaryInput<Name>): Promise<UnaryOutput<Name>> {
    const work = this.#calls?.[name];
    if (!work) throw new Error("nobody listens");
    try {
      return await work(request, new AbortController().signal);
    } catch (error) {
      quietLog(this.#simulation).error({ error }, "call");
      throw toWireStatus(error);
    }
  }

  #serve({ registry, writer }: OpenRegistry): void {
    const { clock, machine } = this.#life;
    const limits = { ...controlServerLimits, ...this.#simulation.pace.server };
    const log = quietLog(this.#simulation);
    const sources = [fabricViewSource(this.#store, clock), ...catalogViewSources(registry, clock)];
    this.#sessions = {
      server: machine.name,
      version: "simulation",
      registry,
      writer,
      pools: this.pools,
      store: this.#store,
      hub: new ViewHub(sources, clock, limits),
      confinementOf: () => Promise.reject(new Error("no tenants here")),
      table: new SessionTable(registry),
      deadlines: new Deadlines(clock),
      joins: new JoinQueue(limits.joinsMax),
      clock,
      random: () => this.#simulation.random.next(),
      limits,
      log: (event) => event.kind === "failed" && log.error(event, event.action),
      joined: () => undefined,
      gone: () => undefined,
    };
    this.#calls = unaryCalls({
      pools: this.pools,
      datacenter: registry.datacenter,
      http: () => Promise.reject(new Error("no HTTP here")),
      ask: () => Promise.reject(new Error("no questions here")),
      epochOfNode: (node) => registry.node(node)?.fabric?.epoch,
      tenantOfNode: () => undefined,
      calls: new CallCount(limits),
    });
    this.#simulation.start(this.#watchRecovery(this.#sessions));
    const { name } = machine;
    runSingletons({ store: this.#store, shared: true, registry, pools: this.pools, name, clock, log });
  }

  /** The real server ends when its store does not answer at the start, and is started again. */
  async #watchRecovery({ table, clock }: SessionContext): Promise<void> {
    const endSessions = (error: FabricError) => {
      for (const session of [...table.values()]) session.end(error);
    };
    while (!(await watchRecovery(this.#store, clock, { endSessions }).catch(() => undefined)))
      await clock.sleep(1000);
  }

  async #askForEmptyBlocks(request: EmptyBlocksRequest): Promise<void> {
    const { table, limits, clock } = this.#sessions ?? {};
    if (!table || !limits || !clock || table.size === 0) return;
    for (const session of table.values()) session.wantEmptyBlocks(request);
    await clock.sleep(limits.emptyBlocksWaitMs);
  }
}

/** The part of a gRPC stream that a session uses. */
class WireStream implements SessionStream {
  readonly caller = { address: "wire", certified: undefined };
  readonly #wire: Wire;
  readonly #life: Life;
  readonly #toAgent: ToAgent;
  #reader: MessageReader<AgentMessage> | undefined;

  constructor(wire: Wire, life: Life, toAgent: ToAgent) {
    this.#wire = wire;
    this.#life = life;
    this.#toAgent = toAgent;
  }

  read(reader: MessageReader<AgentMessage>): void {
    this.#reader = reader;
    this.#wire.onClose(this.#life, () => reader.gone());
  }

  receive(message: AgentMessage): void {
    this.#reader?.message(message);
  }

  writeFrame(frame: Uint8Array, taken: () => void): void {
    const [message] = new FrameReader(frame.length).read(Buffer.from(frame));
    this.#wire.send(this.#life, "update", () => {
      if (message) this.#toAgent.message(message);
      taken();
    });
  }

  fail(error: unknown): void {
    this.#wire.send(this.#life, "status", () => this.#toAgent.status(toWireStatus(error)));
    this.#wire.close(this.#life);
  }

  end(): void {
    this.#wire.close(this.#life);
  }
}
