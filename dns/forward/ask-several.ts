/**
 * Sends one question to several name servers. The next server is asked when one fails, or in parallel when one takes
 * much longer than usual (hedging). The first good answer is used. The caller limits the number of hedges.
 */
import type { Clock, Timer } from "../../base/clock/index.ts";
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
/** The first server in order is used unless another one is faster by this factor. */
const slowFactor = 2;
const slowMs = 20;

/** Keeps the given order, except that much slower servers come after the others, and suspended ones last. */
export function inOrder(upstreams: readonly Upstream[]): Upstream[] {
  const available = upstreams.filter(({ isSuspended }) => !isSuspended);
  const limitMs = Math.min(...available.map(({ roundTripMs }) => roundTripMs)) * slowFactor + slowMs;
  const isSlow = ({ roundTripMs }: Upstream) => roundTripMs > limitMs;
  const slow = available.filter(isSlow).toSorted((a, b) => a.roundTripMs - b.roundTripMs);
  return [
    ...available.filter((each) => !isSlow(each)),
    ...slow,
    ...upstreams.filter(({ isSuspended }) => isSuspended),
  ];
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
      upstream.ask(question, bits, evenIfTheyLoop).then(
        (reply) => {
          if (isAnswer(reply)) return end(() => resolve(reply));
          last = reply;
          failed();
        },
        (error: unknown) => {
          failure = error;
          failed();
        },
      );
    };
    next();
  }).finally(() => {
    for (let i = 0; i < hedges; i++) endHedge();
  });
}
