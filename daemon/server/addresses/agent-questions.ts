/**
 * Asks agents a question, whichever server has their session. A question
 * for the agents of other servers passes through the shared store, which is the one thing that all servers reach: it is
 * written to `questions/asked/<id>`, and each server writes the answers of its own agents to
 * `questions/answered/<id>/<node>`. All these keys have one lease, which ends with the question.
 *
 * A request for empty blocks takes the same way. It has no answer, so one key holds the latest.
 *
 * Cost: none while nobody asks, and no write if this server has all the sessions.
 */

import { randomUUID } from "node:crypto";
import { setImmediate } from "node:timers/promises";
import * as z from "zod";
import { type Clock, waitAtMost } from "../../../base/clock/index.ts";
import { FabricError, isFabricError, messageOf } from "../../../base/errors/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import type { EmptyBlocksRequest } from "../../../ipam/index.ts";
import { encodeRecord, follow, type Store, type StoreItem } from "../../../store/index.ts";
import { addressLimits } from "../../process/limits.ts";
import { readReport } from "../../process/status/shares.ts";

export const askedPrefix = "questions/asked/";
const emptyBlocksKey = `${askedPrefix}empty-blocks`;
export const answeredPrefix = "questions/answered/";
/** Applies only if the asking server dies. */
const leaseTtlMs = 30_000;

const questionShape = z.object({ nodes: z.array(z.string()), json: z.string() });
const emptyBlocksShape = z.object({ network: z.string(), deleting: z.boolean(), by: z.string() });
const replyShape = z.union([z.object({ json: z.string() }), z.object({ reason: z.string() })]);

/** The agent's answer, or the reason why there is none. */
export type Reply = z.infer<typeof replyShape>;

const disconnected = "its agent is not connected; start the agent";
const silence: Reply = { reason: "it did not answer in time; check its agent" };

export interface AgentQuestionsOptions {
  /** Undefined if no other server uses the store. It is read at each use; call `serve` again when it appears. */
  readonly store: Store | undefined;
  readonly clock: Clock;
  /** Asks an agent of this server. @throws CONTROL_NODE_UNREACHED, CONTROL_LIMIT, CONTROL_TIMEOUT, the agent's error */
  readonly askHere: (node: string, json: string) => Promise<string>;
  /** A node that is not live has no session with another server either. */
  readonly isLive: (node: string) => boolean;
  /** Asks the agents of this server to return their empty blocks. */
  readonly onEmptyBlocksWanted: (request: EmptyBlocksRequest) => void;
}

export class AgentQuestions {
  readonly #options: AgentQuestionsOptions;
  readonly #ending = new AbortController();
  readonly #id = randomUUID();
  readonly #listeners = new Listeners<[key: string, item: StoreItem | undefined]>();
  #pending = 0;

  constructor(options: AgentQuestionsOptions) {
    this.#options = options;
  }

  /** Passes the questions of other servers to this server's agents, until `close`. */
  async serve(): Promise<void> {
    const { store, clock } = this.#options;
    if (!store) return;
    // The row `store` reports a lost store.
    await follow(store, {
      prefix: askedPrefix,
      clock,
      signal: this.#ending.signal,
      load: async () => {
        const { items, revision } = await store.range(askedPrefix);
        for (const item of items) {
          this.#answer(store, item);
          this.#listeners.notify(item.key, item);
        }
        return revision;
      },
      apply: ({ events }) => {
        for (const event of events) {
          if (event.kind === "put") this.#receive(store, event.item);
          else this.#listeners.notify(event.key, undefined);
        }
      },
    });
  }

  /** Passes on each key below `askedPrefix`, perhaps repeatedly, and its deletion. Questions of other forms need no watch then. */
  onAsked(listener: (key: string, item: StoreItem | undefined) => void): () => void {
    return this.#listeners.add(listener);
  }

  close(): void {
    this.#ending.abort();
  }

  /** Returns a reply for each node, after `waitMs` at the latest. @throws CONTROL_LIMIT */
  async ask(
    nodes: readonly string[],
    json: string,
    waitMs: number = addressLimits.answerWaitMs,
  ): Promise<ReadonlyMap<string, Reply>> {
    const { lookupsMax } = addressLimits;
    if (this.#pending >= lookupsMax)
      throw new FabricError(
        "CONTROL_LIMIT",
        `ask the nodes: ${lookupsMax} look-ups are in progress; try again`,
        {
          details: { limit: "lookupsMax", max: lookupsMax },
        },
      );
    const replies = new Map<string, Reply>();
    const done = new AbortController();
    this.#pending += 1;
    try {
      await waitAtMost(this.#options.clock, waitMs, this.#collect(nodes, json, replies, done.signal));
    } finally {
      this.#pending -= 1;
      done.abort();
    }
    return new Map(nodes.map((node) => [node, replies.get(node) ?? silence]));
  }

  /** Returns the answer of one node. @throws CONTROL_LIMIT, CONTROL_NODE_UNREACHED */
  async askOne(node: string, json: string): Promise<string> {
    const reply = (await this.ask([node], json)).get(node) ?? silence;
    if ("json" in reply) return reply.json;
    throw new FabricError("CONTROL_NODE_UNREACHED", `ask node "${node}": ${reply.reason}`);
  }

  /** Passes the request to the agents of the other servers. @throws STORE_UNAVAILABLE */
  async wantEmptyBlocks(request: EmptyBlocksRequest): Promise<void> {
    const value = encodeRecord({ ...request, by: this.#id });
    await this.#options.store?.txn({ success: [{ op: "put", key: emptyBlocksKey, value }] });
  }

  async #collect(nodes: readonly string[], json: string, replies: Map<string, Reply>, done: AbortSignal) {
    const { store, isLive } = this.#options;
    const elsewhere: string[] = [];
    const here = nodes.map(async (node) => {
      const reply = await this.#askHere(node, json);
      if (reply) replies.set(node, reply);
      else if (isLive(node)) elsewhere.push(node);
      else replies.set(node, { reason: disconnected });
    });
    // A missing session is known at once, so a slow agent here does not delay the others.
    await setImmediate();
    const fail = (reason: string) => {
      for (const node of elsewhere) if (!replies.has(node)) replies.set(node, { reason });
    };
    if (store && elsewhere.length > 0)
      await askThrough(store, { nodes: [...elsewhere], json }, replies, done).catch((error) =>
        fail(messageOf(error)),
      );
    await Promise.all(here);
    if (!done.aborted) fail(disconnected);
  }

  /** Returns undefined if the node has no session with this server. */
  async #askHere(node: string, json: string): Promise<Reply | undefined> {
    try {
      return { json: await this.#options.askHere(node, json) };
    } catch (error) {
      const isUnreached = isFabricError(error, "CONTROL_NODE_UNREACHED");
      if (isUnreached && error.details["reason"] === "absent") return undefined;
      const isOlder = isFabricError(error, "CONTROL_PROTOCOL");
      return { reason: isOlder ? "its agent runs an earlier release; upgrade the agent" : messageOf(error) };
    }
  }

  #receive(store: Store, item: StoreItem): void {
    this.#listeners.notify(item.key, item);
    const request = item.key === emptyBlocksKey ? decode(emptyBlocksShape, item) : undefined;
    if (!request) this.#answer(store, item);
    else if (request.by !== this.#id) this.#options.onEmptyBlocksWanted(request);
  }

  #answer(store: Store, item: StoreItem): void {
    const { lease } = item;
    const question = decode(questionShape, item);
    if (!question || lease === undefined) return;
    const answer = async (node: string) => {
      const reply = await this.#askHere(node, question.json);
      const key = `${answeredPrefix}${item.key.slice(askedPrefix.length)}/${node}`;
      if (reply) await store.txn({ success: [{ op: "put", key, value: encodeRecord(reply), lease }] });
    };
    // The write fails when the other server has stopped waiting.
    for (const node of question.nodes) answer(node).catch(() => undefined);
  }
}

async function askThrough(
  store: Store,
  question: z.infer<typeof questionShape>,
  replies: Map<string, Reply>,
  done: AbortSignal,
): Promise<void> {
  const id = randomUUID();
  const prefix = `${answeredPrefix}${id}/`;
  const { id: lease } = await store.grantLease(leaseTtlMs);
  try {
    const { revision } = await store.txn({
      success: [{ op: "put", key: askedPrefix + id, value: encodeRecord(question), lease }],
    });
    for await (const { events } of store.watch(prefix, revision + 1, done)) {
      for (const event of events) {
        const reply = event.kind === "put" && decode(replyShape, event.item);
        if (reply) replies.set(event.item.key.slice(prefix.length), reply);
      }
      if (question.nodes.every((node) => replies.has(node))) return;
    }
  } finally {
    store.revokeLease(lease).catch(() => undefined);
  }
}

function decode<T>(shape: z.ZodType<T>, { value }: StoreItem): T | undefined {
  return readReport(shape, Buffer.from(value).toString());
}
