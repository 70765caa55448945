/**
 * A client for the few required calls of the Docker Engine API (docs.docker.com/reference/api/engine), over the
 * unix socket of Docker or podman. Paths contain the API version that both sides support (api-version.ts).
 * Replies are limited in size and time, lists in the size of an entry, and the event stream in the length of a line.
 * No request starts an engine that is stopped.
 */
import type { Agent, IncomingHttpHeaders, IncomingMessage } from "node:http";
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import { connectionPool, sendRequest } from "../../../base/http/index.ts";
import { linesOf, parseJson, readAtMost } from "../../../base/text/index.ts";
import { type EngineEvent, parseEvent, parseSwarmEvent, podmanActions, type SwarmEvent } from "./event.ts";
import { OutputFrames } from "./exec.ts";
import { itemsOf } from "./json-list.ts";
import { type EngineLimits, engineLimits } from "./limits.ts";
import { type ContainerFilter, type ListedContainer, parseListedContainer } from "./listed-container.ts";
import { type EngineNetwork, parseNetwork, swarmDriverName } from "./network.ts";
import { watchActivation } from "./socket-activation.ts";

/** The version of Docker 29. All fields that this client reads exist since 1.24. */
const newestKnown = [1, 52] as const;

interface EngineApi {
  /** Prefix of every path; empty if the engine reports no version. */
  readonly prefix: string;
  readonly isPodman: boolean;
}

/**
 * For containers: events that change the running ones, their names or their health. For networks: events that
 * change the members, and the creation and removal of a network.
 */
const watchedEvents = [
  "create",
  "start",
  "restart",
  "kill",
  "die",
  "stop",
  "destroy",
  "pause",
  "unpause",
  "rename",
  "health_status",
  "connect",
  "disconnect",
  ...podmanActions.keys(),
];

/**
 * `start` is a POST without a body in either direction. `wait` is an answer that may take as long as a start, and so may the
 * changes `POST` and `DELETE`.
 */
type RequestKind = "answer" | "wait" | "stream" | "start" | ChangeMethod;
type ChangeMethod = "POST" | "DELETE";

/** Statuses whose body has the engine's reason. */
const refusals = [400, 403, 404, 409, 500, 503];
const reasonCharsMax = 300;

/** The statuses of a success. 404: no such object; 304: the container runs already. */
const expectedStatuses: Readonly<Record<RequestKind, readonly number[]>> = {
  answer: [200, 201, 404],
  wait: [200, 404],
  stream: [200, 201],
  start: [204, 304],
  POST: [200, 201, 204, 304, ...refusals],
  DELETE: [200, 204, ...refusals],
};

export interface EngineClientOptions {
  readonly socketPath: string;
  readonly clock: Clock;
  readonly limits?: Partial<EngineLimits>;
}

export class EngineClient {
  /** As of the last connection; empty before that, and for podman. */
  dockerVersion = "";
  readonly socketPath: string;
  readonly #clock: Clock;
  readonly #limits: EngineLimits;
  readonly #agent: Agent;
  readonly #wouldStartEngine: () => boolean;
  /** From the last connection, because the engine may return as another release. */
  #api: Promise<EngineApi> | undefined;

  constructor({ socketPath, clock, limits }: EngineClientOptions) {
    this.socketPath = socketPath;
    this.#clock = clock;
    this.#limits = { ...engineLimits, ...limits };
    this.#agent = connectionPool(false, { maxSockets: this.#limits.requestsMax });
    this.#wouldStartEngine = watchActivation(socketPath);
  }

  /** The engine's id, which persists with its data directory. @throws DOCKER_ENGINE_* */
  async id(signal?: AbortSignal): Promise<string> {
    const info = (await this.#getJson("/info", signal)) as {
      readonly ServerVersion?: unknown;
      readonly ID?: unknown;
      readonly DockerRootDir?: unknown;
    } | null;
    // podman returns another ID each time.
    if ((await this.#api)?.isPodman) return `podman:${String(info?.DockerRootDir)}`;
    this.dockerVersion = String(info?.ServerVersion);
    if (typeof info?.ID === "string" && info.ID !== "") return info.ID;
    throw unreadable("/info", "it has no ID");
  }

  /** Ids of the running containers, paused ones included. @throws DOCKER_ENGINE_* */
  running(signal?: AbortSignal): Promise<readonly string[]> {
    return this.#ids("", signal, "answer");
  }

  /** Ids of the containers that have run and do not run now. @throws DOCKER_ENGINE_* */
  exited(signal?: AbortSignal): Promise<readonly string[]> {
    return this.#ids(queryOf({ status: ["exited", "restarting"] }), signal, "wait");
  }

  /** Starts a container, unless it runs. @throws DOCKER_ENGINE_* */
  async start(id: string, signal?: AbortSignal): Promise<void> {
    (await this.#get(`/containers/${encodeURIComponent(id)}/start`, signal, "start")).resume();
  }

  async #ids(query: string, signal: AbortSignal | undefined, kind: RequestKind): Promise<readonly string[]> {
    const idOf = (item: unknown) => [(item as { readonly Id?: unknown } | null)?.Id];
    const ids = await this.#getList(`/containers/json${query}`, idOf, signal, kind);
    return ids.flat().filter((id) => typeof id === "string");
  }

  /** The engine's inspection of a container; undefined if the id is unknown. @throws DOCKER_ENGINE_* */
  inspect(id: string, signal?: AbortSignal): Promise<unknown> {
    return this.#getJson(`/containers/${encodeURIComponent(id)}/json`, signal);
  }

  /** Resolves when the engine serves its API; a starting one accepts the connection earlier. @throws DOCKER_ENGINE_* */
  async ping(signal: AbortSignal): Promise<void> {
    (await this.#ask("/_ping", signal, "wait")).resume();
  }

  /** The containers that match, running or not. @throws DOCKER_ENGINE_* */
  containers(filter: ContainerFilter, signal: AbortSignal): Promise<readonly ListedContainer[]> {
    return this.#getList(`/containers/json${queryOf(filter)}`, parseListedContainer, signal, "wait");
  }

  /** Resolves when the engine has released the container's lock; true if it runs then. @throws DOCKER_ENGINE_* */
  async settled(id: string, signal: AbortSignal): Promise<boolean> {
    const inspection = await this.#getJson(
      `/containers/${encodeURIComponent(id)}/json`,
      signal,
      undefined,
      "wait",
    );
    return (
      (inspection as { readonly State?: { readonly Status?: unknown } } | undefined)?.State?.Status ===
      "running"
    );
  }

  /** A network with its endpoints; undefined if the id is unknown. @throws DOCKER_ENGINE_* */
  async network(
    id: string,
    signal?: AbortSignal,
    kind: "answer" | "wait" = "wait",
  ): Promise<EngineNetwork | undefined> {
    const path = `/networks/${encodeURIComponent(id)}`;
    const inspection = await this.#getJson(path, signal, undefined, kind);
    const network = parseNetwork(inspection);
    if (!network && inspection !== undefined) throw unreadable(path, "it is not a network");
    return network;
  }

  /** All networks, without their endpoints. @throws DOCKER_ENGINE_* */
  listNetworks(signal?: AbortSignal): Promise<readonly EngineNetwork[]> {
    return this.#getList("/networks", parseNetwork, signal, "answer");
  }

  /** Returns any object; undefined if it is unknown. A manager first waits for the Swarm's leader. @throws DOCKER_ENGINE_* */
  read(path: string, signal?: AbortSignal): Promise<unknown> {
    return this.#getJson(path, signal, undefined, "wait");
  }

  /** Changes an object, and returns the engine's answer. Deleting a missing one succeeds. Bytes are sent as they are. @throws DOCKER_ENGINE_* */
  async change(
    method: ChangeMethod,
    path: string,
    body: object | undefined,
    signal: AbortSignal,
  ): Promise<Readonly<Record<string, unknown>>> {
    const response = await this.#get(path, signal, method, body);
    const bytes = await readAtMost(response, this.#limits.bodyBytesMax).catch((cause: unknown) => {
      throw this.#unreachable(path, cause);
    });
    const answer: Record<string, unknown> = { ...(parseJson(bytes?.toString() ?? "") as object) };
    const { statusCode = 0 } = response;
    if (statusCode < 400 || (method === "DELETE" && statusCode === 404)) return answer;
    const reason = String(answer["message"] ?? `status ${statusCode}`).slice(0, reasonCharsMax);
    throw new FabricError("DOCKER_ENGINE_ANSWER", `Docker refuses the change: ${reason}`, {
      fix: "check the engine's log",
    });
  }

  /** Networks whose driver or IPAM driver has the name. A manager lists those of its Swarm without the latter. @throws DOCKER_ENGINE_* */
  async networks(driver: string, signal?: AbortSignal): Promise<readonly EngineNetwork[]> {
    const found: EngineNetwork[] = [];
    for (const listed of await this.listNetworks(signal)) {
      const isOwn = [driver, swarmDriverName].includes(listed.driver) || listed.ipamDriver === driver;
      if (!isOwn || listed.isConfigOnly) continue;
      const network = await this.network(listed.id, signal, "answer");
      if (network) found.push(network);
    }
    return found;
  }

  /**
   * Returns events from `sinceMs` (the engine's wall clock) on: the stored ones, then each new one. Resolves
   * when the engine begins to reply, so that the stream contains every later event. The stream fails when the
   * connection closes, and ends when the signal aborts. @throws DOCKER_ENGINE_*
   */
  async events(sinceMs: number, signal: AbortSignal): Promise<AsyncGenerator<EngineEvent>> {
    const filters = JSON.stringify({ type: ["container", "network"], event: watchedEvents });
    const since = (sinceMs / 1000).toFixed(9);
    const path = `/events?since=${since}&filters=${encodeURIComponent(filters)}`;
    return this.#read(await this.#get(path, signal, "stream"), path, signal, parseEvent);
  }

  /** On a manager: returns the changes of the Swarm's services and nodes from now on, like `events`. */
  async swarmEvents(signal: AbortSignal): Promise<AsyncGenerator<SwarmEvent>> {
    const path = `/events?filters=${encodeURIComponent(JSON.stringify({ type: ["service", "node"] }))}`;
    return this.#read(await this.#get(path, signal, "stream"), path, signal, parseSwarmEvent);
  }

  /**
   * Runs a program in a running container and waits for its end. The signal only ends the wait, because an
   * engine has no call to stop the program. @throws DOCKER_ENGINE_*
   */
  async exec(
    container: string,
    args: readonly string[],
    { signal, onOutput }: { readonly signal: AbortSignal; readonly onOutput: (bytes: Buffer) => void },
  ): Promise<{ readonly exitCode: number }> {
    const created = await this.#getJson(`/containers/${encodeURIComponent(container)}/exec`, signal, {
      AttachStdout: true,
      AttachStderr: true,
      Cmd: args,
    });
    const id = (created as { readonly Id?: unknown } | undefined)?.Id;
    if (typeof id !== "string") throw unreadable(`/containers/${container}/exec`, "no such container");
    const path = `/exec/${encodeURIComponent(id)}`;
    const stream = await this.#get(`${path}/start`, signal, "stream", { Detach: false, Tty: false });
    const frames = new OutputFrames(onOutput);
    try {
      for await (const chunk of stream as AsyncIterable<Buffer>) frames.push(chunk);
    } catch (cause) {
      throw this.#unreachable(`${path}/start`, cause);
    }
    const ended = (await this.#getJson(`${path}/json`, signal)) as
      | { readonly ExitCode?: unknown }
      | undefined;
    if (typeof ended?.ExitCode !== "number") throw unreadable(`${path}/json`, "it has no ExitCode");
    return { exitCode: ended.ExitCode };
  }

  close(): void {
    this.#agent.destroy();
  }

  async *#read<T>(
    response: IncomingMessage,
    path: string,
    signal: AbortSignal,
    parse: (line: string) => T | undefined,
  ): AsyncGenerator<T> {
    const assertFits = (bytes: number) => {
      if (bytes > this.#limits.bodyBytesMax) throw eventTooLong(this.#limits.bodyBytesMax);
    };
    try {
      for await (const line of linesOf(response, assertFits)) {
        assertFits(line.length);
        const event = parse(line.toString());
        if (event) yield event;
      }
    } catch (cause) {
      if (signal.aborted) return;
      if (cause instanceof FabricError) throw cause;
      throw this.#unreachable(path, cause);
    } finally {
      response.destroy();
    }
    if (!signal.aborted) throw this.#unreachable(path, undefined);
  }

  /** An entry that `parse` rejects fails the whole list, because its callers conclude from it what is gone. */
  async #getList<T>(
    path: string,
    parse: (item: unknown) => T | undefined,
    signal: AbortSignal | undefined,
    kind: RequestKind,
  ): Promise<T[]> {
    const { bodyBytesMax, listEntriesMax } = this.#limits;
    const response = await this.#get(path, signal, kind);
    const entries: T[] = [];
    try {
      for await (const item of itemsOf(response, bodyBytesMax, (why) => unreadable(path, why))) {
        const entry = parse(item);
        if (entry === undefined) throw unreadable(path, "it has an unreadable entry");
        if (entries.push(entry) > listEntriesMax)
          throw unreadable(path, `it has over ${listEntriesMax} entries`);
      }
    } catch (cause) {
      if (cause instanceof FabricError) throw cause;
      throw this.#unreachable(path, cause);
    }
    return entries;
  }

  /** Uses POST if there is a `body`. */
  async #getJson(
    path: string,
    signal: AbortSignal | undefined,
    body?: object,
    kind: RequestKind = "answer",
  ): Promise<unknown> {
    const response = await this.#get(path, signal, kind, body);
    if (response.statusCode === 404) {
      response.resume();
      return undefined;
    }
    const { bodyBytesMax } = this.#limits;
    const bytes = await readAtMost(response, bodyBytesMax).catch((cause: unknown) => {
      throw this.#unreachable(path, cause);
    });
    if (!bytes) throw unreadable(path, `it is longer than ${bodyBytesMax} bytes`);
    try {
      return JSON.parse(bytes.toString()) as unknown;
    } catch (cause) {
      throw unreadable(path, "the response is not JSON", cause);
    }
  }

  async #get(
    path: string,
    signal: AbortSignal | undefined,
    kind: RequestKind,
    body?: object,
  ): Promise<IncomingMessage> {
    this.#api ??= this.#askForApi(undefined, "answer");
    const { prefix } = await this.#api.catch((error: unknown) => {
      // That shared question has the short time limit, which a starting or busy engine misses.
      if (kind !== "wait" && kind !== "start") throw error;
      return this.#askForApi(signal, "wait");
    });
    return this.#ask(`${prefix}${path}`, signal, kind, body);
  }

  async #askForApi(signal: AbortSignal | undefined, kind: RequestKind): Promise<EngineApi> {
    const response = await this.#ask("/_ping", signal, kind);
    response.resume();
    return engineApi(response.headers);
  }

  /**
   * Resolves when the header of the response has arrived. The same time limit applies to a complete reply,
   * but not to a stream.
   */
  async #ask(
    path: string,
    outer: AbortSignal | undefined,
    kind: RequestKind,
    body?: object,
  ): Promise<IncomingMessage> {
    if (this.#wouldStartEngine()) {
      // It fails in a later tick, like a connection, so that `#api` does not keep the failure.
      await Promise.resolve();
      throw this.#unreachable(path, Object.assign(new Error("it is stopped"), { code: "ECONNREFUSED" }));
    }
    const timeout = new AbortController();
    const { startTimeoutMs, requestTimeoutMs } = this.#limits;
    const timeoutMs = kind === "answer" || kind === "stream" ? requestTimeoutMs : startTimeoutMs;
    const timer = this.#clock.setTimer(timeoutMs, () => timeout.abort());
    const response = await sendRequest({
      socketPath: this.socketPath,
      path,
      method: kind === "DELETE" ? kind : body || kind === "start" ? "POST" : "GET",
      headers: { host: "docker", ...(body && { "content-type": "application/json" }) },
      body: body instanceof Uint8Array ? body : body && JSON.stringify(body),
      signal: AbortSignal.any([timeout.signal, ...(outer ? [outer] : [])]),
      agent: kind === "answer" ? this.#agent : undefined,
    }).catch((cause: unknown) => {
      timer.cancel();
      const api = this.#api;
      const error = this.#unreachable(path, cause);
      // A request that its caller ended says nothing about the engine.
      if (outer?.aborted) this.#api = api;
      throw error;
    });
    if (kind === "stream") timer.cancel();
    else response.once("close", () => timer.cancel());
    if (expectedStatuses[kind].includes(response.statusCode ?? 0)) return response;
    response.destroy();
    throw unreadable(path, `status ${response.statusCode}`);
  }

  #unreachable(path: string, cause: unknown): FabricError {
    this.#api = undefined;
    const why = cause instanceof Error ? cause.message : "it closed the connection";
    return new FabricError(
      "DOCKER_ENGINE_UNREACHABLE",
      `ask the Docker Engine at ${this.socketPath} for ${path.split("?")[0]}: ${why}; start the engine, or set its socket with --docker`,
      { cause },
    );
  }
}

/** True if the failure shows that no engine runs. After any other failure, there may be one with running containers. */
export function isEngineAbsent(error: unknown): boolean {
  const cause = isFabricError(error, "DOCKER_ENGINE_UNREACHABLE") ? error.cause : undefined;
  return ["ENOENT", "ENOTDIR", "ECONNREFUSED"].includes(
    (cause as NodeJS.ErrnoException | undefined)?.code ?? "",
  );
}

function queryOf(filter: ContainerFilter): string {
  return `?all=1&filters=${encodeURIComponent(JSON.stringify(filter))}`;
}

function unreadable(path: string, why: string, cause?: unknown): FabricError {
  return new FabricError(
    "DOCKER_ENGINE_ANSWER",
    `ask the Docker Engine for ${path.split("?")[0]}: ${why}; check the engine's log`,
    { cause },
  );
}

function eventTooLong(bytesMax: number): FabricError {
  return new FabricError(
    "DOCKER_ENGINE_ANSWER",
    `read the events of the Docker Engine: an event exceeds ${bytesMax} bytes; reading all containers again`,
  );
}

/**
 * Chooses the version of the Engine API: the lower of the engine's version and the newest one that this client
 * supports. Paths without a version are deprecated (moby's api/swagger.yaml), except `/_ping`, which returns
 * the engine's version.
 *
 * Reads the version from the headers of `/_ping`.
 */
function engineApi(headers: IncomingHttpHeaders): EngineApi {
  const isPodman = headers["libpod-api-version"] !== undefined;
  const [, major, minor] = /^(\d+)\.(\d+)$/.exec(String(headers["api-version"])) ?? [];
  if (major === undefined) return { prefix: "", isPodman };
  const engine = [Number(major), Number(minor)] as const;
  const isNewer = engine[0] > newestKnown[0] || (engine[0] === newestKnown[0] && engine[1] > newestKnown[1]);
  return { prefix: `/v${(isNewer ? newestKnown : engine).join(".")}`, isPodman };
}
