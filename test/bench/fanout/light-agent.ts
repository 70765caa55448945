/**
 * A minimal agent, so that thousands fit into one process. Hello, heartbeats, registrations, views and
 * reconnects use the real protocol code (`Connection`, `RegistrationSync`, the back-off of `server-choice`).
 * It keeps only the revision and digest of a view. The cost of mirroring the items is measured on a real
 * agent.
 */
import { join } from "node:path";
import { parseIp, parseMac } from "../../../base/addr/index.ts";
import { systemClock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { grpcChannels } from "../../../control/agent/channel.ts";
import { Connection } from "../../../control/agent/connection.ts";
import { helloOf, readWelcome } from "../../../control/agent/greeting.ts";
import { RegistrationSync } from "../../../control/agent/registration-sync.ts";
import { fixedServers, ServerChoice, type SessionEnd } from "../../../control/agent/server-choice.ts";
import { type AgentIdentity, controlClientLimits, type ServerWelcome } from "../../../control/index.ts";
import type { ServerMessage, ViewUpdate } from "../../../control/proto/gen/fabric_pb.ts";
import { AgentTrust } from "../../../control/trust/agent-trust.ts";
import type { ServerTls } from "../../../control/trust/server-tls.ts";
import { version } from "../../../daemon/process/version.ts";
import type { ServiceRecord } from "../../../registry/index.ts";
import { service } from "../../control/fabric.ts";
import { crowdClock } from "./shared-work.ts";

const retryMs = 200;

/** How an agent authenticates over TLS. */
export interface JoinBy {
  readonly token: string;
  /** Where each agent keeps its certificate, in a folder of its own. */
  readonly directory: string;
}

export interface HeldView {
  readonly revision: bigint;
  readonly digest: bigint;
}

/** Wall clock with fractions, comparable between the processes of one machine. */
export function nowMs(): number {
  return performance.timeOrigin + performance.now();
}

export class LightAgent {
  readonly node: AgentIdentity;
  readonly #server: string;
  readonly #onPut: (view: string, key: string) => void;
  readonly #joinBy: JoinBy | undefined;
  #trust: AgentTrust | undefined;
  readonly #services: ServiceRecord[] = [];
  readonly #listeners = new Set<() => void>();
  readonly #sync: RegistrationSync;
  readonly #views = new Map<string, HeldView | undefined>();
  readonly #waiting = new Set<string>();
  #connection: Connection | undefined;
  #welcome: ServerWelcome | undefined;
  #isSynced = false;
  #error: FabricError | undefined;
  /** Time of connection; undefined while disconnected. */
  connectedAtMs: number | undefined;
  /** Time since which its registrations and all its views are in sync with the server. */
  inStepAtMs: number | undefined;

  constructor(
    index: number,
    server: string,
    onPut: (view: string, key: string) => void,
    joinBy: JoinBy | undefined,
  ) {
    this.node = identityOf(index);
    this.#server = server;
    this.#joinBy = joinBy;
    this.#onPut = onPut;
    const source = {
      registrations: () => ({ services: this.#services, checks: [] }),
      onChange: (listener: () => void) => {
        this.#listeners.add(listener);
        return () => void this.#listeners.delete(listener);
      },
    };
    const limits = controlClientLimits;
    const onFailure = () => undefined;
    this.#sync = new RegistrationSync({ source, clock: systemClock, random: Math.random, limits, onFailure });
  }

  start(): void {
    void this.#run();
  }

  /** Resolves when the server has the registrations, even across reconnects. */
  async register(names: readonly { readonly id: string; readonly name: string }[]): Promise<void> {
    for (const { id, name } of names)
      this.#services.push(service(this.node.name, id, { name, address: this.node.address }));
    for (const listener of this.#listeners) listener();
    const hasView = () =>
      this.#sync.flush().then(
        () => true,
        () => false,
      );
    while (!(await hasView())) await systemClock.sleep(retryMs);
  }

  /** `previous` is the agent's previous state of the view. */
  subscribe(view: string, previous?: HeldView): void {
    this.#views.set(view, previous);
    this.inStepAtMs = undefined;
    this.#ask(view);
  }

  currentView(view: string): HeldView | undefined {
    return this.#waiting.has(view) ? undefined : this.#views.get(view);
  }

  follows(view: string): boolean {
    return this.#views.has(view);
  }

  /** Describes the agent's state, for timeout messages. */
  get state(): string {
    if (this.connectedAtMs === undefined) return `not connected, ${this.#error?.message}`;
    return `waits for ${[...this.#waiting].join(", ")}${this.#isSynced ? "" : " and for its registrations"}`;
  }

  async #run(): Promise<void> {
    const choice = new ServerChoice(fixedServers([this.#server]));
    for (;;) {
      const waitMs = choice.waitMs(controlClientLimits, Math.random);
      if (waitMs > 0) await systemClock.sleep(waitMs);
      const ended = await this.#session();
      if (ended) choice.ended(this.#server, ended, controlClientLimits);
      else choice.noneReached();
    }
  }

  /** Returns how long the session lasted, or undefined if it was never established. */
  async #session(): Promise<SessionEnd | undefined> {
    const { promise: lost, resolve: lose } = Promise.withResolvers<FabricError>();
    const own = await this.#credentials().catch((error: FabricError) => error);
    if (own instanceof FabricError) {
      this.#error = own;
      return undefined;
    }
    const connection = new Connection(
      this.#server,
      grpcChannels(controlClientLimits)(this.#server, own),
      crowdClock,
      controlClientLimits,
      {
        onMessage: (kind) => this.#receive(kind),
        onLost: (error) => {
          this.#error = error;
          this.#sync.disconnected(error);
          lose(error);
        },
      },
    );
    this.#connection = connection;
    try {
      const sentAtMs = systemClock.monotonicMs();
      const welcome = await connection.open(helloOf({ node: this.node }, this.#welcome));
      this.#welcome = readWelcome(welcome, sentAtMs);
    } catch {
      await connection.close(false);
      return undefined;
    }
    const atMs = nowMs();
    this.connectedAtMs = atMs;
    this.#isSynced = false;
    for (const view of this.#views.keys()) this.#ask(view);
    this.#sync.connected((sequence, body) =>
      connection.send({
        case: "registrations",
        value: { $typeName: "heddle.control.v1.Registrations", sequence, body },
      }),
    );
    const { code } = await lost;
    this.connectedAtMs = undefined;
    this.inStepAtMs = undefined;
    await connection.close(false);
    return { lastedMs: nowMs() - atMs, code };
  }

  /** Returns undefined for plain text. */
  async #credentials(): Promise<ServerTls | undefined> {
    if (!this.#joinBy) return undefined;
    const { token, directory: all } = this.#joinBy;
    const { name: node } = this.node;
    const directory = join(all, node);
    this.#trust ??= await AgentTrust.open({
      node,
      directory,
      token,
      servers: [this.#server],
      clock: systemClock,
    });
    return this.#trust.credentials(this.#server);
  }

  #ask(view: string): void {
    const { revision, digest } = this.#views.get(view) ?? { revision: 0n, digest: 0n };
    this.#waiting.add(view);
    const value = { $typeName: "heddle.control.v1.Subscribe" as const, view, revision, digest };
    if (this.connectedAtMs !== undefined) this.#connection?.send({ case: "subscribe", value });
  }

  #receive(kind: ServerMessage["kind"]): void {
    if (kind.case === "view") this.#receiveView(kind.value);
    if (kind.case === "registrationsAck") {
      this.#sync.acknowledged(kind.value);
      this.#isSynced ||= kind.value.inSync;
    }
    if (this.#isSynced && this.#waiting.size === 0) this.inStepAtMs ??= nowMs();
  }

  #receiveView({ view, revision, digest, last, body }: ViewUpdate): void {
    if (body.case === "snapshot" || body.case === "delta")
      for (const { key } of body.value.puts) this.#onPut(view, key);
    if (!last || body.case === "refused" || !this.#views.has(view)) return;
    this.#views.set(view, { revision, digest });
    this.#waiting.delete(view);
  }
}

function identityOf(index: number): AgentIdentity {
  const bytes = [(index >> 16) & 255, (index >> 8) & 255, index & 255];
  const hex = index.toString(16).padStart(12, "0");
  const address = parseIp(`10.${bytes.join(".")}`);
  return {
    name: `node-${index}`,
    id: `00000000-0000-4000-8000-${hex}`,
    version,
    address,
    zone: "default",
    underlay: [address],
    vtepMac: parseMac(
      ["02", "00", "00", ...bytes.map((byte) => byte.toString(16).padStart(2, "0"))].join(":"),
    ),
    vxlanPort: 4789,
    meta: {},
    taggedAddresses: {},
  };
}
