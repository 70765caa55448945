/**
 * The general path from the bytes of a query to those of the reply, and the rules that the fast path shares with it.
 */
export { ClientView, CookieJar, type CookiePolicy, cookieBytes, isCookieLength } from "./cookie.ts";
export { clientView } from "./edns-options.ts";
export {
  type ClientFacts,
  Exchange,
  type ExchangeOptions,
  type Forwarded,
  type Forwarder,
  staleNotice,
} from "./exchange.ts";
export { type AnsweredAddress, type AnswerListener, ignoreAnswer, type LookupGuard } from "./lookup-guard.ts";
export { encodeShuffled, fixedOrder } from "./order.ts";
export { type ExemptRange, exemptRanges, RateAdmission } from "./rate-admission.ts";
export type { RateLimitOptions } from "./rate-limit.ts";
export { type ExtendedError, extendedError, plainUdpBytesMax, replyBytesMax } from "./reply.ts";
export { sipKeyBytes } from "./siphash.ts";
