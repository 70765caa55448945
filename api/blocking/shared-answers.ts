/**
 * Builds and encodes an answer once for all clients that ask the same question and may see the same.
 *
 * Always holds: a client gets only an answer that contains the revision that the client needs, and that was built for its
 * audience, under rules that equal its own current ones or that decided alike for this answer (sight.ts).
 */
import { hash } from "node:crypto";
import type { Clock } from "../../base/clock/index.ts";
import type { Rights } from "../../registry/index.ts";
import { audienceOf, Sight, type Viewer } from "../access/sight.ts";
import { type ApiResponse, isByteStream } from "../http/request.ts";
import { BurstCache } from "./burst-cache.ts";
import { fanoutLimits } from "./limits.ts";
import { ListBody, type ListPart } from "./list-body.ts";

export interface Answer {
  /** The answer contains all changes up to this revision. */
  readonly revision: number;
  readonly body: ApiResponse["body"];
  /** Present while the answer is built in turns. It resolves to the whole answer, and until then `body` is empty. */
  readonly finished?: Promise<Answer>;
}

interface Kept<Shared> {
  /** Absent after the build has failed. */
  answer: Shared | undefined;
  readonly sight: Sight;
}

/** Shorter texts stay texts, which node:http sends in one piece with the head. */
const textCharsMax = 4 * 1024;

export class SharedAnswers<Shared extends Answer = Answer> {
  readonly #answers: BurstCache<Kept<Shared>>;
  /** By audience and question: the keys of the latest answers. */
  readonly #latest: BurstCache<readonly string[]>;
  readonly #parts: BurstCache<ListPart>;

  constructor(clock: Pick<Clock, "setTimer">) {
    this.#answers = new BurstCache(clock);
    this.#latest = new BurstCache(clock);
    this.#parts = new BurstCache(clock);
  }

  /** `question` names everything that the answer depends on, apart from the registry and the rights. */
  find(rights: Rights, question: string, revisionMin: number): Shared | undefined {
    const { digest, audience } = namesOf(rights);
    const current = (key: string) => {
      const kept = this.#answers.get(key);
      return kept?.answer && kept.answer.revision >= revisionMin ? kept : undefined;
    };
    const kept =
      current(digest + question) ??
      this.#latest
        .get(audience + question)
        ?.map(current)
        .find((other) => other?.sight.isSameFor(rights));
    // Only now, because the parts of a single reader are not worth their memory.
    if (kept?.answer?.body instanceof ListBody) kept.answer.body.shareThrough(this.#parts);
    return kept?.answer;
  }

  /** `build` may depend on the rights only through its viewer, and only until it returns. */
  findOrBuild(
    rights: Rights,
    question: string,
    revisionMin: number,
    build: (viewer: Viewer) => Shared,
  ): Shared {
    const known = this.find(rights, question, revisionMin);
    if (known) return known;
    const sight = new Sight(rights);
    const built = build(sight);
    sight.close();
    const { digest, audience } = namesOf(rights);
    const key = digest + question;
    if (!rights.isUnfiltered) {
      const others = this.#latest.get(audience + question)?.filter((other) => other !== key) ?? [];
      const keys = [key, ...others.slice(0, fanoutLimits.comparedAnswersMax - 1)];
      this.#latest.set(audience + question, keys, keys.length * key.length);
    }
    return this.#keep(key, { answer: undefined, sight }, built);
  }

  #keep(key: string, kept: Kept<Shared>, built: Shared): Shared {
    const { body } = built;
    const isLong = typeof body === "string" && body.length > textCharsMax;
    const finished = built.finished?.then(
      (done) => this.#keep(key, kept, done as Shared),
      (error: unknown) => {
        kept.answer = undefined;
        throw error;
      },
    );
    kept.answer = finished ? { ...built, finished } : isLong ? { ...built, body: Buffer.from(body) } : built;
    const { retainedBytes } = kept.sight;
    if (body instanceof ListBody) this.#answers.set(key, kept, retainedBytes + body.retainedBytes);
    else if (!isByteStream(body)) this.#answers.set(key, kept, retainedBytes + body.length);
    return kept.answer;
  }
}

const names = new WeakMap<Rights, { readonly audience: string; readonly digest: string }>();

/** Tokens with the same rules have the same digest, and share an answer without a comparison of decisions. */
function namesOf(rights: Rights) {
  return names.getOrInsertComputed(rights, () => {
    const { accessor: _, ...rules } = rights.spec;
    const audience = audienceOf(rights);
    return { audience, digest: hash("sha256", audience + JSON.stringify(rules), "base64") };
  });
}
