/**
 * One connection to a server of another datacenter (link-protocol.ts). It ends after `linkSilenceMs` without data,
 * however long an update takes in total.
 */
import { create } from "@bufbuild/protobuf";
import type { Clock, Timer } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import type { ClientCall } from "../../grpc/client-call.ts";
import type { GrpcClient } from "../../grpc/grpc-client.ts";
import { type AgentMessage, AgentMessageSchema, type ServerMessage } from "../../proto/gen/fabric_pb.ts";
import type { LinkLimits } from "../limits.ts";
import { exportsView, linkService } from "../link-protocol.ts";
import type { Replica } from "./replica.ts";

export interface ImportSessionOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  /** Read at each use, because the limits follow the round trip. */
  readonly limits: LinkLimits;
  /** The copy was complete at `atMs`. The round trip is absent if it includes a read of the other store. */
  readonly onConfirmed: (atMs: number, roundTripMs?: number) => void;
}

export class ImportSession {
  readonly #client: GrpcClient;
  readonly #call: ClientCall<AgentMessage, ServerMessage>;
  readonly #options: ImportSessionOptions;
  /** Heartbeats without a reply, oldest first: the periodic one, and that of a barrier. */
  readonly #pending: ((isAnswered: boolean) => void)[] = [];
  #timer: Timer | undefined;
  #isOver = false;

  constructor(client: GrpcClient, options: ImportSessionOptions) {
    this.#client = client;
    this.#call = client.open(linkService.follow, "follow exports");
    this.#options = options;
  }

  /** @throws the reason why the session ended */
  async run(): Promise<void> {
    const { replica, clock, limits } = this.#options;
    const arm = () => clock.setTimer(limits.linkSilenceMs, () => this.#giveUp());
    let silence = arm();
    this.#client.onData = () => {
      silence.cancel();
      silence = arm();
    };
    detach(
      "confirm a link",
      this.barrier(replica.resume()).then(() => this.#keepConfirming()),
    );
    try {
      for await (const { kind } of this.#call.messages()) {
        silence.cancel();
        if (kind.case === "view") await replica.receive(kind.value);
        else if (kind.case === "heartbeat") this.#pending.shift()?.(true);
        silence = arm();
      }
    } finally {
      this.#isOver = true;
      silence.cancel();
      this.#timer?.cancel();
      for (const resolve of this.#pending) resolve(false);
    }
  }

  /** Waits until the copy has caught up with the other store. Returns false if the session ends first. */
  async barrier(position?: ReturnType<Replica["resume"]>): Promise<boolean> {
    const { clock, onConfirmed } = this.#options;
    const sentAtMs = clock.monotonicMs();
    const value = { view: exportsView, ...position };
    this.#call.write(create(AgentMessageSchema, { kind: { case: "subscribe", value } }));
    const isAnswered = await this.#heartbeat();
    if (isAnswered) onConfirmed(sentAtMs);
    return isAnswered;
  }

  async #keepConfirming(): Promise<void> {
    const { clock, limits, onConfirmed } = this.#options;
    const sentAtMs = clock.monotonicMs();
    if (!(await this.#heartbeat())) return;
    const roundTripMs = clock.monotonicMs() - sentAtMs;
    onConfirmed(sentAtMs, roundTripMs);
    const delayMs = Math.max(0, limits.linkHeartbeatMs - roundTripMs);
    this.#timer = clock.setTimer(delayMs, () => detach("confirm a link", this.#keepConfirming()));
  }

  async #heartbeat(): Promise<boolean> {
    if (this.#isOver) return false;
    this.#call.write(create(AgentMessageSchema, { kind: { case: "heartbeat", value: { sequence: 1n } } }));
    return new Promise((resolve) => this.#pending.push(resolve));
  }

  #giveUp(): void {
    this.#call.fail(
      new FabricError("CONTROL_UNAVAILABLE", "follow exports: the server is silent; check the network"),
    );
    this.#client.close();
  }
}
