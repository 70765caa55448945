/** Forwarding to upstream name servers, and the cache for their answers. */
export { AnswerCache } from "./answer-cache.ts";
export { type ForwarderOptions, type ForwarderStats, UpstreamForwarder } from "./forwarder.ts";
export { isOnHost, LoopWatch } from "./loop-check.ts";
export { parseForwardZone, parseNameServer, parseResolvConf } from "./name-servers.ts";
export type { StubSource } from "./upstream-set.ts";
