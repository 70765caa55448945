/** The answer to a question that is too costly to repeat, such as a trace. It has a time, and is kept for the back button. */
import { signal } from "@preact/signals";
import { useMemo } from "preact/hooks";
import { nowMs } from "./clock.ts";
import { Feed } from "./feed.ts";
import { Kept } from "./kept.ts";
import type { Outcome } from "./request.ts";

const answersMax = 8;
const answers = new Kept<{ readonly atMs: number; readonly outcome: Outcome<unknown> }>(
  "answers",
  answersMax,
);

export class Answer<T> extends Feed<T> {
  /** Absent until the question is first asked. */
  readonly askedAtMs = signal<number | undefined>(undefined);
  readonly #question: () => Promise<Outcome<T>>;
  #asked = 0;

  constructor(name: string, question: () => Promise<Outcome<T>>) {
    super(name);
    this.#question = question;
    const known = answers.all.peek().get(name);
    this.askedAtMs.value = known?.atMs;
    if (known) this.#show(known.outcome as Outcome<T>);
  }

  async ask(): Promise<void> {
    const turn = ++this.#asked;
    const atMs = nowMs.peek();
    this.reset();
    this.askedAtMs.value = atMs;
    const outcome = await this.#question();
    if (turn !== this.#asked) return;
    answers.set(this.path, outcome.failure ? undefined : { atMs, outcome });
    this.#show(outcome);
  }

  #show(outcome: Outcome<T>): void {
    if (outcome.failure) this.fail(outcome.failure);
    else this.publish(outcome.body);
  }
}

/** `name` identifies the question. */
export function useAnswer<T>(name: string, question: () => Promise<Outcome<T>>): Answer<T> {
  return useMemo(() => new Answer(name, question), [name]);
}
