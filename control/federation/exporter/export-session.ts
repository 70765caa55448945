/**
 * Sends the exports to one server of another datacenter (link-protocol.ts).
 *
 * Always holds: at most two updates and a heartbeat wait in the transport. A slow reader gets merged changes, and a
 * silent one is disconnected. A server that has lost its store confirms nothing.
 */
import { create } from "@bufbuild/protobuf";
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import type { RegistryReads } from "../../../registry/index.ts";
import type { ServerCall } from "../../grpc/server-call.ts";
import { type AgentMessage, type ServerMessage, ServerMessageSchema } from "../../proto/gen/fabric_pb.ts";
import type { ExportedCatalog } from "./exported-catalog.ts";

export type FollowCall = ServerCall<AgentMessage, ServerMessage>;

export interface ExportSessionOptions {
  readonly catalog: ExportedCatalog;
  readonly registry: Pick<RegistryReads, "barrier" | "contact">;
  readonly clock: Clock;
  readonly silenceMs: number;
}

export class ExportSession {
  readonly #call: FollowCall;
  readonly #options: ExportSessionOptions;
  /** Position of the view that the reader has; undefined if it needs a snapshot. */
  #sent: number | undefined;
  #isWriting = false;
  #unsubscribe: (() => void) | undefined;

  constructor(call: FollowCall, options: ExportSessionOptions) {
    this.#call = call;
    this.#options = options;
  }

  /** Resolves when the call is over. */
  async run(): Promise<void> {
    const { clock, silenceMs } = this.#options;
    const arm = () => clock.setTimer(silenceMs, () => this.#call.fail(ended("the other server is silent")));
    let silence = arm();
    try {
      for await (const message of this.#call.messages()) {
        silence.cancel();
        silence = arm();
        // Leaving the loop would reset the stream before the status is sent.
        await this.#handle(message).catch((error: unknown) => this.#call.fail(error));
      }
    } finally {
      silence.cancel();
      this.#unsubscribe?.();
    }
  }

  async #handle({ kind }: AgentMessage): Promise<void> {
    const { catalog, registry } = this.#options;
    if (kind.case === "subscribe") {
      await registry.barrier();
      await catalog.settled();
      if (this.#unsubscribe) return;
      this.#sent = catalog.view.locate(Number(kind.value.revision), kind.value.digest);
      const listener = { changed: () => this.#isWriting || this.#sendChanges() };
      catalog.view.addListener(listener);
      this.#unsubscribe = () => catalog.view.removeListener(listener);
    } else if (kind.case === "heartbeat" && this.#unsubscribe) {
      await catalog.settled();
      if (!registry.contact().following) throw ended("the server has lost its store");
      this.#sendChanges();
      await this.#call.written(create(ServerMessageSchema, { kind }));
    } else {
      throw new FabricError(
        "CONTROL_PROTOCOL",
        "serve a link: the message is not allowed; a link can only read exports",
      );
    }
  }

  #sendChanges(): void {
    const { view } = this.#options.catalog;
    const { position } = view;
    if (this.#sent === position) return;
    const frames = Buffer.concat(view.updateFrom(this.#sent));
    this.#sent = position;
    this.#isWriting = true;
    this.#call.writeFrame(frames, () => {
      if (this.#sent !== position) return;
      this.#isWriting = false;
      this.#sendChanges();
    });
  }
}

function ended(cause: string): FabricError {
  return new FabricError("CONTROL_UNAVAILABLE", `serve a link: ${cause}; the link reconnects automatically`);
}
