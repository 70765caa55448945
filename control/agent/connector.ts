/** Opens the agent's connections to servers, with the node's credentials, and makes the calls that need no session. */
import { create } from "@bufbuild/protobuf";
import type { FabricError } from "../../base/errors/index.ts";
import type { Concession } from "../../ipam/index.ts";
import { isSocket } from "../grpc/address.ts";
import type { ControlClientLimits } from "../limits.ts";
import { type Hello, RestateRequestSchema } from "../proto/gen/fabric_pb.ts";
import { type Channel, grpcChannels, type OpenChannel } from "./channel.ts";
import type { ControlClientOptions } from "./client-contract.ts";
import { Connection, type ConnectionEvents } from "./connection.ts";
import type { ServerList } from "./server-choice.ts";
import { joinFailure } from "./unavailable.ts";

export interface ConnectorOptions extends Omit<ControlClientOptions, "limits" | "servers"> {
  readonly servers: ServerList;
  readonly limits: ControlClientLimits;
  readonly hello: () => Hello;
  /** Called when the node gets no credentials for a server. */
  readonly onRefused: (address: string, error: FabricError) => void;
}

export class Connector {
  readonly #options: ConnectorOptions;
  /** Created once, because it remembers how long each server needs to accept a connection. */
  readonly #channels: OpenChannel;
  #isSearching = false;

  constructor(options: ConnectorOptions) {
    this.#options = options;
    this.#channels = options.channels ?? grpcChannels(options.limits);
  }

  /** Returns undefined when there are no credentials for the server. */
  async connect(address: string, events: ConnectionEvents): Promise<Connection | undefined> {
    const { clock, limits } = this.#options;
    const channel = await this.#channelTo(address);
    return channel && new Connection(address, channel, clock, limits, events);
  }

  /**
   * Returns the first other server that welcomes the node; never rejects. A server that has lost its store cannot keep
   * nodes alive, but still serves data that may be old, so the agent stays connected to it during this search.
   * Returns undefined at once while another search runs.
   */
  async findOtherServer(current: string, isOver: () => boolean): Promise<string | undefined> {
    if (this.#isSearching) return undefined;
    this.#isSearching = true;
    return this.#search(current, isOver).finally(() => {
      this.#isSearching = false;
    });
  }

  async #search(current: string, isOver: () => boolean): Promise<string | undefined> {
    const { servers, hello } = this.#options;
    for (const server of servers.others(current)) {
      if (isOver()) return undefined;
      const attempt = await this.connect(server, { onMessage: () => undefined, onLost: () => undefined });
      const welcome = await attempt?.open(hello()).catch(() => undefined);
      await attempt?.close(false);
      if (welcome) return server;
    }
    return undefined;
  }

  /**
   * Sends the node's inventory to a server that recovers a lost address plan; it admits no node before that. After a
   * concession the node reports again at once, because the recovery waits for that.
   */
  async reportInventory(address: string, signal: AbortSignal): Promise<void> {
    const { node, limits, hello, inventory, onConcession, log } = this.#options;
    const first = inventory?.();
    const channel = first && (await this.#channelTo(address));
    if (!channel) return;
    const action = "report the node's inventory";
    const report = (statement: string) => {
      const request = create(RestateRequestSchema, { node: node.name, hello: hello(), statement });
      return channel.call("restate", request, { action, timeoutMs: limits.callTimeoutMs, signal });
    };
    try {
      await channel.reached(limits.handshakeTimeoutMs);
      const { concession } = await report(first);
      if (concession !== "" && onConcession) {
        await onConcession(JSON.parse(concession) as Concession);
        await report(inventory?.() ?? first);
      }
      log?.({ kind: "restated", address });
    } catch (error) {
      log?.({ kind: "failed", action, error });
    } finally {
      channel.close();
    }
  }

  async #channelTo(address: string): Promise<Channel | undefined> {
    const { trust, onRefused } = this.#options;
    try {
      const credentials = async () => (isSocket(address) ? undefined : trust?.credentials(address));
      return this.#channels(address, await credentials(), credentials);
    } catch (error) {
      onRefused(address, joinFailure(error));
      return undefined;
    }
  }
}
