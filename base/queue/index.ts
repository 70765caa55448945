/** Queues of asynchronous tasks. */
export { KeyedQueue } from "./keyed-queue.ts";
export { nextId } from "./next-id.ts";
export { Quota } from "./quota.ts";
export { Slots } from "./slots.ts";
