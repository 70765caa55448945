/**
 * Builds and encodes an answer once for all clients that ask the same question with the same rights.
 *
 * Always holds: a client gets only an answer that was built under rules equal to its own current ones, and that
 * contains the revision that the client needs. Errors are not shared.
 */
import { hash } from "node:crypto";
import type { Clock } from "../../base/clock/index.ts";
import type { Rights } from "../../registry/index.ts";
import { type ApiResponse, isByteStream } from "../http/request.ts";
import { BurstCache } from "./burst-cache.ts";
import { ListBody, type ListPart } from "./list-body.ts";

export interface Answer {
  /** The answer contains all changes up to this revision. */
  readonly revision: number;
  readonly body: ApiResponse["body"];
}

/** Shorter texts stay texts, which node:http sends in one piece with the head. */
const textCharsMax = 4 * 1024;

export class SharedAnswers<Shared extends Answer = Answer> {
  readonly #answers: BurstCache<Shared>;
  readonly #parts: BurstCache<ListPart>;

  constructor(clock: Pick<Clock, "setTimer">) {
    this.#answers = new BurstCache(clock);
    this.#parts = new BurstCache(clock);
  }

  /** `question` names everything that the answer depends on, apart from the registry and the rights. */
  find(rights: Rights, question: string, revisionMin: number): Shared | undefined {
    const known = this.#answers.get(digestOf(rights) + question);
    if (!known || known.revision < revisionMin) return undefined;
    // Only now, because the parts of a single reader are not worth their memory.
    if (known.body instanceof ListBody) known.body.shareThrough(this.#parts);
    return known;
  }

  findOrBuild(rights: Rights, question: string, revisionMin: number, build: () => Shared): Shared {
    return this.find(rights, question, revisionMin) ?? this.#keep(digestOf(rights) + question, build());
  }

  #keep(key: string, built: Shared): Shared {
    const { body } = built;
    const isLong = typeof body === "string" && body.length > textCharsMax;
    const answer = isLong ? { ...built, body: Buffer.from(body) } : built;
    if (body instanceof ListBody) this.#answers.set(key, answer, body.retainedBytes);
    else if (!isByteStream(body)) this.#answers.set(key, answer, body.length);
    return answer;
  }
}

const digests = new WeakMap<Rights, string>();

/** Tokens with the same rules have the same digest, so a fleet with one token per instance still shares answers. */
function digestOf(rights: Rights): string {
  let digest = digests.get(rights);
  if (digest === undefined) {
    const { accessor, ...rules } = rights.spec;
    digest = hash("sha256", JSON.stringify({ ...rules, isAnonymous: accessor === "" }), "base64");
    digests.set(rights, digest);
  }
  return digest;
}
