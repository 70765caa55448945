/**
 * The questions that both a command and the web page answer, with the words of their answers. This code also runs in a
 * browser, so it imports only types from the rest of `api`, and has an entry point of its own.
 */
export { containerAddress, type JsonClient } from "./container-address.ts";
export { holderVerdict } from "./holder-verdict.ts";
export { quotaAmount } from "./quota-amount.ts";
export { parseTarget, traceByNames, traceEndText, traceVerdict } from "./trace.ts";
