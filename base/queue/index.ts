/** Queues of asynchronous tasks. */
export { KeyedQueue, type KeyedQueueOptions } from "./keyed-queue.ts";
export { Quota } from "./quota.ts";
