/**
 * Sends one question to several name servers. The next server is asked when one fails, or in parallel when one takes
 * much longer than usual (hedging). The first good answer is used. The caller limits the number of hedges.
 *
 * A site often lists its own server before a public one, and the C library asks the second only if the first fails. So NXDOMAIN
 * of another server counts only when the operator's first one has failed.
 */
import type { Clock, Timer } from "../../base/clock/index.ts";
import type { Message, Question } from "../wire/message.ts";
import { rcodes } from "../wire/numbers.ts";
import { isAnswer, type QueryBits, type Upstream } from "./upstream.ts";

export interface HedgingOptions {
  readonly clock: Clock;
  readonly triesMax: number;
  /** The first server in the operator's order that is not suspended. */
  readonly preferred: Upstream | undefined;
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
  const { clock, triesMax, preferred, hedgeMinMs, evenIfTheyLoop, mayHedge, endHedge } = options;
  let started = 0;
  let open = 0;
  let hedges = 0;
  let last: Message | undefined;
  let failure: unknown;
  let timer: Timer | undefined;
  let ofPreferred: Promise<Message> | undefined;
  const confirmed = async (denial: Message) => {
    ofPreferred ??= preferred?.ask(question, bits, evenIfTheyLoop);
    const reply = await ofPreferred?.catch(() => undefined);
    return reply && isAnswer(reply) ? reply : denial;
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
      if (upstream === preferred) ofPreferred ??= asking;
      asking.then(
        (reply) => {
          if (reply.rcode === rcodes.NXDOMAIN && upstream !== preferred)
            return end(() => resolve(confirmed(reply)));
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
