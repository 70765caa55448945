/**
 * The agent of `heddle up` while its server cannot open a replicated store. It works like any agent without a server: it
 * answers DNS from its cache and keeps the kernel's rules. The usual agent replaces it as soon as the server has started.
 *
 * If the server has lost its member of etcd, or cannot move to a new address, the store may well work. The agent then
 * joins through the other servers.
 */
import { failedRow } from "../api/index.ts";
import { pause, systemClock } from "../base/clock/index.ts";
import { describeFault, type Fault, faultOf, messageOf, prefixed } from "../base/errors/index.ts";
import { type RunningAgent, startAgent } from "./agent/agent.ts";
import { type AgentPart, agentPart } from "./agent/agent-part.ts";
import type { AgentOptions } from "./process/options.ts";
import { spareAccess } from "./spare-access.ts";

const retryMs = 1000;
const interruption = new Error("the server needs a stand-in");

export class StandInAgent {
  readonly #parts: readonly AgentPart[];
  #options: AgentOptions;
  readonly #ending = new AbortController();
  readonly #first = Promise.withResolvers<RunningAgent>();
  #running: Promise<RunningAgent> | undefined;
  #why = (): Fault => ({ summary: "" });
  #interrupt: (() => void) | undefined;

  constructor(parts: readonly AgentPart[], options: AgentOptions) {
    const facts = () => ({ kind: "unopened", ...prefixed("", this.#why()) }) as const;
    const status = () => [failedRow("store", { code: "store-lost", facts: facts() })];
    this.#parts = [...parts, agentPart({ name: "store", open: () => ({ status }) })];
    // The certificate for HTTPS comes from the server.
    const { https: _, ...withoutHttps } = options;
    this.#options = withoutHttps;
  }

  /** Settles with the first start, and never if the server does not need a stand-in. */
  get started(): Promise<RunningAgent> {
    return this.#first.promise;
  }

  /** Starts the agent unless it runs. `why` returns the current reason, for the status. */
  begin(why: () => Fault): void {
    this.#why = why;
    this.#interrupt?.();
    if (this.#interrupt || this.#running || this.#ending.signal.aborted) return;
    const { log } = this.#options;
    log.warn({ reason: describeFault(why()) }, "the server cannot start yet; the agent starts without it");
    this.#follow(startAgent(this.#parts, this.#options));
  }

  #follow(starting: Promise<RunningAgent>): void {
    const { log } = this.#options;
    this.#running = starting;
    this.#first.resolve(this.#running);
    this.#running.catch((error: unknown) => {
      log.error({ error }, "start the agent without its server");
      this.#running = undefined;
    });
  }

  /** Like `begin`, for a server that cannot start until an operator repairs its member. */
  beginElsewhere(why: () => Fault): void {
    this.#options = { ...this.#options, ...spareAccess(this.#options.dataDir) };
    this.begin(why);
  }

  /** Like `beginElsewhere`, but also replaces an agent that waits for the server of this process. */
  moveElsewhere(why: () => Fault): void {
    const previous = this.#running;
    const { identityDirectory } = this.#options;
    this.beginElsewhere(why);
    const isUnchanged = this.#options.identityDirectory === identityDirectory;
    if (!previous || isUnchanged || this.#ending.signal.aborted) return;
    const stopped = previous.then((agent) => agent.stop());
    this.#follow(stopped.then(() => startAgent(this.#parts, this.#options)));
  }

  /**
   * Runs the start of the usual agent, which waits for its server on the way. `begin` rejects `needed` meanwhile. This one
   * then starts when the other has freed the ports and the journal, and the result is undefined.
   */
  async unlessNeeded(start: (needed: Promise<never>) => Promise<RunningAgent>) {
    const needed = Promise.withResolvers<never>();
    this.#interrupt = () => needed.reject(interruption);
    try {
      return await start(needed.promise);
    } catch (error) {
      if (error !== interruption) throw error;
    } finally {
      this.#interrupt = undefined;
    }
    this.begin(this.#why);
    return undefined;
  }

  /** Returns the agent that runs in place of a server that has failed to start. @throws that failure if there is none */
  instead(failure: unknown): Promise<RunningAgent> {
    return this.#running ?? Promise.reject(failure);
  }

  /** Frees the ports and the journal for the usual agent. @throws the reason of the abort, after `close` */
  async makeWay(): Promise<void> {
    await this.#stop();
    this.#ending.signal.throwIfAborted();
  }

  /** Repeats the start of the whole process until it succeeds. Returns undefined after `close`. */
  async untilStarted<T>(first: Promise<T>, start: () => Promise<T>): Promise<T | undefined> {
    const { signal } = this.#ending;
    let logged: string | undefined;
    for (let attempt = first; ; attempt = start()) {
      try {
        return await attempt;
      } catch (error) {
        if (signal.aborted) return undefined;
        if (logged !== messageOf(error)) this.#options.log.error({ error }, "start the server; retrying");
        logged = messageOf(error);
        this.begin(() => faultOf(error));
      }
      await pause(systemClock, retryMs, signal);
      if (signal.aborted) return undefined;
    }
  }

  async close(): Promise<void> {
    this.#ending.abort();
    await this.#stop();
  }

  async #stop(): Promise<void> {
    const agent = await this.#running?.catch(() => undefined);
    this.#running = undefined;
    await agent?.stop();
  }
}
