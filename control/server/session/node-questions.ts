/**
 * Questions of other nodes to one agent, which travel in its session. Their number, size and time are limited, because
 * any node may ask.
 */
import { create } from "@bufbuild/protobuf";
import type { Clock, Timer } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import type { ControlServerLimits } from "../../limits.ts";
import { type NodeAnswer, type NodeQuestion, NodeQuestionSchema } from "../../proto/gen/fabric_pb.ts";
import { decodeError } from "../../wire-error.ts";

type Limits = Pick<
  ControlServerLimits,
  "questionsMax" | "questionTimeoutMs" | "questionMaxBytes" | "answerMaxBytes"
>;

/** `after views`: the agent gets the question after the present content of all its views. */
export type QuestionOrder = "at once" | "after views";

type Send = (question: NodeQuestion, order: QuestionOrder) => void;

interface Pending {
  readonly resolve: (json: string) => void;
  readonly reject: (error: FabricError) => void;
  readonly timer: Timer;
}

export class NodeQuestions {
  readonly #node: string;
  readonly #clock: Clock;
  readonly #limits: Limits;
  readonly #send: Send;
  readonly #pending = new Map<bigint, Pending>();
  #number = 0n;

  constructor(node: string, clock: Clock, limits: Limits, send: Send) {
    this.#node = node;
    this.#clock = clock;
    this.#limits = limits;
    this.#send = send;
  }

  /** @throws CONTROL_LIMIT, CONTROL_TIMEOUT, CONTROL_NODE_UNREACHED, the agent's error */
  ask(json: string, order: QuestionOrder = "at once"): Promise<string> {
    const { questionsMax, questionTimeoutMs, questionMaxBytes } = this.#limits;
    if (this.#pending.size >= questionsMax) throw this.#tooMuch("questionsMax", "ask again later");
    if (Buffer.byteLength(json) > questionMaxBytes)
      throw this.#tooMuch("questionMaxBytes", "use shorter names");
    const number = ++this.#number;
    return new Promise((resolve, reject) => {
      const timer = this.#clock.setTimer(questionTimeoutMs, () => {
        this.#pending.delete(number);
        reject(
          new FabricError("CONTROL_TIMEOUT", `ask node "${this.#node}": no answer in time`, {
            fix: "check its agent",
          }),
        );
      });
      this.#pending.set(number, { resolve, reject, timer });
      this.#send(create(NodeQuestionSchema, { number, json }), order);
    });
  }

  /** Ignores an answer that comes too late. */
  answered({ number, json, error }: NodeAnswer): void {
    const pending = this.#pending.get(number);
    if (!pending) return;
    this.#pending.delete(number);
    pending.timer.cancel();
    if (error !== "")
      pending.reject(
        decodeError(error) ??
          new FabricError("CONTROL_PROTOCOL", `ask node "${this.#node}": its agent sent an unknown error`, {
            fix: "install the same release on all nodes",
          }),
      );
    else if (Buffer.byteLength(json) > this.#limits.answerMaxBytes)
      pending.reject(this.#tooMuch("answerMaxBytes", "ask for less"));
    else pending.resolve(json);
  }

  close(): void {
    for (const { reject, timer } of this.#pending.values()) {
      timer.cancel();
      reject(nodeUnreachable(this.#node, "absent"));
    }
    this.#pending.clear();
  }

  #tooMuch(limit: keyof Limits, advice: string): FabricError {
    return new FabricError("CONTROL_LIMIT", `ask node "${this.#node}": the limit ${limit} is reached`, {
      fix: advice,
      details: { limit, max: this.#limits[limit] },
    });
  }
}

interface Askable {
  ask(json: string, order?: QuestionOrder): Promise<string>;
}

/** Passes the question to the node's session on this server. @throws CONTROL_NODE_UNREACHED, what `ask` throws */
export async function askNode(
  sessions: { get(node: string): Askable | undefined },
  node: string,
  json: string,
  order?: QuestionOrder,
): Promise<string> {
  const session = sessions.get(node);
  if (!session) throw nodeUnreachable(node, "absent");
  return session.ask(json, order);
}

/** `absent`: another server may have the session. `disconnected`: none has it.  */
export function nodeUnreachable(node: string, reason: "absent" | "disconnected"): FabricError {
  return new FabricError(
    "CONTROL_NODE_UNREACHED",
    `ask node "${node.slice(0, 80)}": its agent is not connected`,
    {
      fix: "start the agent",
      details: { node: node.slice(0, 80), reason },
    },
  );
}

/** Begins the name under which a server passes a question on (calls/other-servers.ts). */
export const serverCallerPrefix = "server:";
