/**
 * Simulates an agent's gRPC channel to a server: a session over a wire, plus unary calls. Calls may overtake
 * the session and each other, and may arrive or be answered after the caller has given up. A partitioned,
 * powered-off or frozen server stays silent instead of refusing.
 */
import { fromBinary } from "@bufbuild/protobuf";
import { type ServiceError, status } from "@grpc/grpc-js";
import type { Channel, HttpStreamCall, OpenChannel, SessionCall } from "../../../control/agent/channel.ts";
import type { UnaryInput, UnaryName, UnaryOutput } from "../../../control/control-service.ts";
import type { CallOptions } from "../../../control/grpc/grpc-client.ts";
import type { MessageReader } from "../../../control/grpc/message-stream.ts";
import {
  type AgentMessage,
  type ServerMessage,
  ServerMessageSchema,
} from "../../../control/proto/gen/fabric_pb.ts";
import { fromServiceError } from "../../../control/wire-error.ts";
import type { Life, Machine } from "./life.ts";
import type { ServerProcess } from "./server-process.ts";
import type { Simulation } from "./simulation-state.ts";
import { Wire } from "./wire.ts";

export type ServerAt = (life: Life) => ServerProcess | undefined;

export function simulatedChannels(simulation: Simulation, life: Life, serverAt: ServerAt): OpenChannel {
  return (name) => {
    const machine = simulation.servers.find((server) => server.name === name) as Machine;
    return new SimulatedChannel(simulation, life, machine, serverAt);
  };
}

class SimulatedChannel implements Channel {
  readonly #simulation: Simulation;
  readonly #life: Life;
  readonly #server: Machine;
  readonly #serverAt: ServerAt;
  /** The process that was reached. */
  #reached: Life | undefined;
  readonly #closed = Promise.withResolvers<void>();

  constructor(simulation: Simulation, life: Life, server: Machine, serverAt: ServerAt) {
    this.#simulation = simulation;
    this.#life = life;
    this.#server = server;
    this.#serverAt = serverAt;
  }

  async reached(timeoutMs: number): Promise<void> {
    try {
      await this.#within(timeoutMs, this.#reach());
    } catch (error) {
      throw fromServiceError(error as ServiceError, "connect", this.#server.name);
    }
  }

  async #reach(): Promise<void> {
    await this.#simulation.scheduler.point(this.#life, `→ ${this.#server.name} connect`);
    await this.#there();
    await this.#back();
    const at = this.#server.life;
    if (!at?.isAlive || !this.#serverAt(at)) throw failed(status.UNAVAILABLE);
    this.#reached = at;
  }

  session(): SessionCall {
    const at = this.#reached as Life;
    return new AgentStream(this.#simulation, this.#life, at, this.#serverAt(at));
  }

  async call<Name extends UnaryName>(
    name: Name,
    request: UnaryInput<Name>,
    { action, timeoutMs }: CallOptions,
  ): Promise<UnaryOutput<Name>> {
    try {
      return await this.#within(timeoutMs, this.#ask(name, request));
    } catch (error) {
      throw fromServiceError(error as ServiceError, action, this.#server.name);
    }
  }

  httpStream(): HttpStreamCall {
    throw failed(status.UNIMPLEMENTED);
  }

  close(): void {
    this.#closed.resolve();
  }

  async #ask<Name extends UnaryName>(name: Name, request: UnaryInput<Name>): Promise<UnaryOutput<Name>> {
    const { scheduler } = this.#simulation;
    await scheduler.point(this.#life, `→ ${this.#server.name} ${name}`);
    await this.#there();
    const at = this.#server.life;
    const server = at && at === this.#reached && at.isAlive ? this.#serverAt(at) : undefined;
    if (!at || !server) throw failed(status.UNAVAILABLE);
    const outcome = await Promise.race([
      server.call(name, request).then(
        (value) => ({ value }),
        (error: unknown) => ({ error }),
      ),
      at.ended,
    ]);
    await scheduler.point(this.#life, `← ${this.#server.name} ${name}`);
    await this.#back();
    if (!outcome) throw failed(status.UNAVAILABLE);
    if ("error" in outcome) throw outcome.error;
    return outcome.value;
  }

  async #within<T>(timeoutMs: number, work: Promise<T>): Promise<T> {
    const late = Promise.withResolvers<never>();
    const timer = this.#life.clock.setTimer(timeoutMs, () => late.reject(failed(status.DEADLINE_EXCEEDED)));
    const closed = this.#closed.promise.then(() => Promise.reject(failed(status.UNAVAILABLE)));
    try {
      return await Promise.race([late.promise, closed, work]);
    } finally {
      timer.cancel();
    }
  }

  async #there(): Promise<void> {
    await this.#simulation.network.passable(this.#life.machine.name, this.#server.name);
    await this.#server.on();
    await this.#server.awake();
  }

  #back(): Promise<void> {
    return this.#simulation.network.passable(this.#server.name, this.#life.machine.name);
  }
}

function failed(code: status): Error {
  return Object.assign(new Error(status[code]), { code, details: status[code] });
}

/** The part of a gRPC call that a connection uses. */
class AgentStream implements SessionCall {
  readonly isCongested = false;
  readonly #wire: Wire;
  readonly #life: Life;
  readonly #server: string;
  readonly #toServer: ((kind: AgentMessage["kind"]) => void) | undefined;
  #reader: MessageReader<ServerMessage> | undefined;
  #isOver = false;

  constructor(simulation: Simulation, life: Life, at: Life, server: ServerProcess | undefined) {
    this.#life = life;
    this.#server = at.machine.name;
    this.#wire = new Wire(simulation, life, at);
    this.#wire.onClose(life, () => this.#fail(failed(status.UNAVAILABLE)));
    this.#toServer = server?.accept(this.#wire, {
      message: (bytes) => !this.#isOver && this.#reader?.message(fromBinary(ServerMessageSchema, bytes)),
      status: (error) => this.#fail(error),
    });
    if (!this.#toServer) this.#wire.close(at);
  }

  read(reader: MessageReader<ServerMessage>): void {
    this.#reader = reader;
  }

  write({ kind }: AgentMessage): void {
    this.#wire.send(this.#life, kind.case ?? "", () => this.#toServer?.(kind));
  }

  end(): void {
    this.cancel();
  }

  cancel(): void {
    this.#fail(failed(status.CANCELLED));
    this.#wire.close(this.#life);
  }

  #fail(error: unknown): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#reader?.gone(fromServiceError(error as ServiceError, "keep session", this.#server));
  }
}
