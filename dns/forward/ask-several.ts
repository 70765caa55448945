/**
 * Sends one question to several name servers. The next server is asked when one fails, or in parallel when one takes
 * much longer than usual (hedging). The caller limits the number of hedges.
 *
 * A site often lists its own server before a public one, which knows other names and other addresses. As in the C library, an
 * answer therefore counts only when the servers before it have failed. A hedge has the next answer ready by then.
 */
import type { Clock, Timer } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import type { Message, Question } from "../wire/message.ts";
import { isAnswer, type QueryBits, type Upstream } from "./upstream.ts";

export interface HedgingOptions {
  readonly clock: Clock;
  readonly triesMax: number;
  readonly hedgeMinMs: number;
  /** Also asks servers that forward questions back to us. */
  readonly evenIfTheyLoop: boolean;
  /** Returns false when no more hedges are allowed. Each true must be followed by a call of `endHedge`. */
  readonly mayHedge: () => boolean;
  readonly endHedge: () => void;
}

/** The hedging delay, as a multiple of a server's usual response time. */
const hedgeFactor = 3;

/** Keeps the given order, except that suspended servers come last. */
export function inOrder(upstreams: readonly Upstream[]): Upstream[] {
  return upstreams.toSorted((a, b) => Number(a.isSuspended) - Number(b.isSuspended));
}

/** Returns the best reply, or throws the last failure. @param upstreams at least one, best first */
export function askSeveral(
  upstreams: readonly Upstream[],
  question: Question,
  bits: QueryBits,
  options: HedgingOptions,
): Promise<Message> {
  const { clock, triesMax, hedgeMinMs, evenIfTheyLoop, mayHedge, endHedge } = options;
  let started = 0;
  let open = 0;
  let hedges = 0;
  let last: Message | undefined;
  let failure: unknown;
  let timer: Timer | undefined;
  /** The first attempt at each server that is expected to answer. */
  const attempts = new Map<Upstream, Promise<Message | undefined>>();
  const firstAnswer = async (from: Upstream, answer: Message) => {
    for (const upstream of upstreams.slice(0, upstreams.indexOf(from))) {
      const reply = await attempts.get(upstream);
      if (reply && isAnswer(reply)) return reply;
    }
    return answer;
  };
  return new Promise<Message>((resolve, reject) => {
    const end = (settle: () => void) => {
      timer?.cancel();
      started = triesMax;
      settle();
    };
    const failed = () => {
      open--;
      if (started < triesMax) next();
      else if (open === 0) end(() => (last ? resolve(last) : reject(failure)));
    };
    const next = () => {
      const upstream = upstreams[started % upstreams.length] as Upstream;
      started++;
      open++;
      timer?.cancel();
      if (started < triesMax && upstreams.length > 1) {
        timer = clock.setTimer(Math.max(hedgeMinMs, upstream.roundTripMs * hedgeFactor), () => {
          if (!mayHedge()) return;
          hedges++;
          next();
        });
      }
      const asking = upstream.ask(question, bits, evenIfTheyLoop);
      if (!upstream.isSuspended && !attempts.has(upstream))
        attempts.set(
          upstream,
          asking.catch(() => undefined),
        );
      detach(
        "forward a DNS query",
        asking.then(
          (reply) => {
            if (isAnswer(reply)) return end(() => resolve(firstAnswer(upstream, reply)));
            last = reply;
            failed();
          },
          (error: unknown) => {
            failure = error;
            failed();
          },
        ),
      );
    };
    next();
  }).finally(() => {
    for (let i = 0; i < hedges; i++) endHedge();
  });
}
