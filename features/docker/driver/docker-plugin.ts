/**
 * Handles the calls of engines. Each call gets one reply within the deadline, whatever the control plane does:
 * an engine waits without limit and holds its locks meanwhile (moby, pkg/plugins). Only kept-addresses.ts calls the
 * engine meanwhile. Calls for one object run one after the other. After a timeout the operation continues in the
 * background, and the call may be repeated. While the agent starts or changes its server, the deadline begins later.
 *
 * Success is always an object, because engines cannot decode an empty reply. An error is in both `Err`
 * (networks) and `Error` (addresses). An unknown method is 404, which engines treat as "not supported".
 */

import * as z from "zod";
import type { Clock } from "../../../base/clock/index.ts";
import { isDefect, reportDefect } from "../../../base/defects/index.ts";
import { FabricError, messageOf } from "../../../base/errors/index.ts";
import { OperationQueue } from "../../../plugins/index.ts";
import type { AddressDriver } from "./address-driver.ts";
import type { KeptAddresses } from "./kept-addresses.ts";
import {
  type AddressCall,
  type AddressMessage,
  addressCalls,
  type NetworkCall,
  type NetworkMessage,
  networkCalls,
} from "./messages.ts";
import type { NetworkDriver } from "./network-driver.ts";
import { addressSpace, type PoolDriver } from "./pool-driver.ts";

export const dockerPluginLimits = {
  /** Concurrent calls of Docker Engines. */
  callsMax: 512,
  /**
   * Maximum time until a call is answered, after a wait of up to `failoverHoldMs`; its work continues afterwards.
   *
   * An engine sets no timeout for a plugin that it finds by its socket, and does not repeat a refused call (moby 20.10 to
   * 28, `NewClient` and `callWithRetry` in pkg/plugins/client.go). So this only ends a call that hangs, after the deadline of
   * an attachment.
   */
  deadlineMs: 240_000,
};

export type DockerPluginLimits = Readonly<typeof dockerPluginLimits>;

/** The answers to the calls with which an engine loads a plugin. */
export const handshake = {
  "Plugin.Activate": { Implements: ["NetworkDriver", "IpamDriver"] },
  "NetworkDriver.GetCapabilities": { Scope: "local", ConnectivityScope: "global", GwAllocChecker: true },
  "IpamDriver.GetCapabilities": { RequiresMACAddress: false, RequiresRequestReplay: false },
  "IpamDriver.GetDefaultAddressSpaces": {
    LocalDefaultAddressSpace: addressSpace,
    GlobalDefaultAddressSpace: addressSpace,
  },
} as const;

export interface PluginAnswer {
  readonly status: number;
  readonly body: object;
}

interface AnsweredDockerCall {
  /** For example `NetworkDriver.Join`. */
  readonly method: string;
  readonly durationMs: number;
  /** Undefined for success. */
  readonly error: unknown;
}

export interface DockerPluginOptions {
  readonly networks: NetworkDriver;
  readonly pools: PoolDriver;
  readonly addresses: AddressDriver;
  readonly kept?: Pick<KeptAddresses, "noteEngine" | "learn" | "learned">;
  readonly clock: Clock;
  readonly limits?: Partial<DockerPluginLimits>;
  /** Resolves when the agent is not about to reach a server, which takes a bounded time. Deadlines count from then. */
  readonly afterFailover?: () => Promise<void>;
  /** Called after every call, for the log and metrics. */
  readonly onAnswer?: (call: AnsweredDockerCall) => void;
}

interface Handler {
  /** Calls of one key run one after the other. @throws ZodError */
  readonly keyOf: (message: unknown) => string;
  readonly run: (message: unknown) => Promise<object>;
}

export class DockerPlugin {
  readonly #options: DockerPluginOptions;
  readonly #handlers: ReadonlyMap<string, Handler>;
  readonly #queue: OperationQueue;

  constructor(options: DockerPluginOptions) {
    const { callsMax, deadlineMs } = { ...dockerPluginLimits, ...options.limits };
    this.#options = options;
    this.#handlers = handlersOf(options);
    this.#queue = new OperationQueue(options.clock, { operationsMax: callsMax, deadlineMs });
  }

  /** `method` as in the path of the request, for example `NetworkDriver.Join`. Never throws. */
  async answer(method: string, body: Uint8Array): Promise<PluginAnswer> {
    const { clock, onAnswer } = this.#options;
    const handler = this.#handlers.get(method);
    if (!handler) return failure(404, `unknown method ${JSON.stringify(method.slice(0, 64))}`);
    const startMs = clock.monotonicMs();
    let error: unknown;
    try {
      return { status: 200, body: await this.#run(method, handler, body) };
    } catch (thrown) {
      error = thrown;
      if (isDefect(error)) reportDefect("answer a call of Docker", error);
      return failure(error instanceof z.ZodError ? 400 : 200, errorText(method, error));
    } finally {
      onAnswer?.({ method, durationMs: clock.monotonicMs() - startMs, error });
    }
  }

  /** Resolves when no call is running. */
  idle(): Promise<void> {
    return this.#queue.idle();
  }

  #run(method: string, handler: Handler, body: Uint8Array): Promise<object> {
    const message = parseBody(method, body);
    const begins = this.#options.afterFailover?.();
    return this.#queue.run(handler.keyOf(message), method, () => handler.run(message), { begins });
  }
}

function handlersOf({ networks, pools, addresses, kept }: DockerPluginOptions): ReadonlyMap<string, Handler> {
  const handlers = new Map<string, Handler>();
  const onNetwork = <Call extends NetworkCall>(
    call: Call,
    keyOf: (message: NetworkMessage<Call>) => string,
    run: (message: NetworkMessage<Call>) => Promise<object> | object,
  ) => {
    const read = (message: unknown) => networkCalls[call].parse(message) as NetworkMessage<Call>;
    handlers.set(`NetworkDriver.${call}`, {
      keyOf: (message) => keyOf(read(message)),
      run: async (message) => run(read(message)),
    });
  };
  const onAddress = <Call extends AddressCall>(
    call: Call,
    keyOf: (message: AddressMessage<Call>) => string,
    run: (message: AddressMessage<Call>) => Promise<object> | object,
  ) => {
    const read = (message: unknown) => addressCalls[call].parse(message) as AddressMessage<Call>;
    handlers.set(`IpamDriver.${call}`, {
      keyOf: (message) => keyOf(read(message)),
      run: async (message) => run(read(message)),
    });
  };
  const ofNetwork = ({ NetworkID }: { readonly NetworkID: string }) => NetworkID;
  const ofEndpoint = ({ EndpointID }: { readonly EndpointID: string }) => EndpointID;
  const ofAddress = ({ PoolID, Address }: { readonly PoolID: string; readonly Address: string }) =>
    Address === "" ? uniqueKey() : `${PoolID.split("#")[0]} ${Address}`;

  handlers.set("Plugin.Activate", {
    keyOf: uniqueKey,
    run: async () => {
      kept?.noteEngine("activation");
      return handshake["Plugin.Activate"];
    },
  });
  onNetwork("GetCapabilities", uniqueKey, () => handshake["NetworkDriver.GetCapabilities"]);
  onNetwork("GwAllocCheck", uniqueKey, () => ({ SkipIPv4: true, SkipIPv6: true }));
  onNetwork("AllocateNetwork", uniqueKey, () => ({ Options: {} }));
  onNetwork("FreeNetwork", uniqueKey, () => ({}));
  onNetwork("CreateNetwork", ofNetwork, (message) => networks.createNetwork(message));
  onNetwork("DeleteNetwork", ofNetwork, (message) => networks.deleteNetwork(message));
  onNetwork("CreateEndpoint", ofEndpoint, (message) => networks.createEndpoint(message));
  onNetwork("DeleteEndpoint", ofEndpoint, (message) => networks.deleteEndpoint(message));
  onNetwork("EndpointOperInfo", ofEndpoint, (message) => networks.endpointInfo(message));
  onNetwork("Join", ofEndpoint, (message) => {
    kept?.learn();
    return networks.join(message);
  });
  onNetwork("Leave", ofEndpoint, async (message) => {
    const [answer] = await Promise.all([networks.leave(message), kept?.learned(message.EndpointID)]);
    return answer;
  });
  onNetwork("DiscoverNew", uniqueKey, () => ({}));
  onNetwork("DiscoverDelete", uniqueKey, () => ({}));
  onNetwork("ProgramExternalConnectivity", ofEndpoint, (message) => networks.publish(message));
  onNetwork("RevokeExternalConnectivity", ofEndpoint, (message) => networks.revoke(message));
  onAddress("GetCapabilities", uniqueKey, () => handshake["IpamDriver.GetCapabilities"]);
  onAddress("GetDefaultAddressSpaces", uniqueKey, () => handshake["IpamDriver.GetDefaultAddressSpaces"]);
  onAddress(
    "RequestPool",
    () => "pools",
    (message) => pools.requestPool(message),
  );
  onAddress(
    "ReleasePool",
    () => "pools",
    (message) => pools.releasePool(message),
  );
  onAddress("RequestAddress", ofAddress, (message) => addresses.requestAddress(message));
  onAddress("ReleaseAddress", ofAddress, (message) => addresses.releaseAddress(message));
  return handlers;
}

let uniqueKeys = 0;
/** Returns a unique key, so that the call waits for no other. */
function uniqueKey(): string {
  return `free ${uniqueKeys++}`;
}

/** Accepts an empty body, which an engine may send when it retries. */
function parseBody(method: string, body: Uint8Array): unknown {
  if (body.length === 0) return {};
  try {
    return JSON.parse(Buffer.from(body).toString()) as unknown;
  } catch (cause) {
    throw new FabricError("DOCKER_UNDECODABLE", `read the call ${method}: the body is not JSON`, { cause });
  }
}

function failure(status: number, text: string): PluginAnswer {
  return { status, body: { Err: text, Error: text } };
}

function errorText(method: string, error: unknown): string {
  if (error instanceof z.ZodError)
    return `DOCKER_UNDECODABLE: read the call ${method}: ${z.prettifyError(error)}`;
  if (error instanceof FabricError) return `${error.code}: ${error.message}`;
  return messageOf(error);
}
