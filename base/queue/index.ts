/** Queues of asynchronous tasks, and limits on them. */
export { KeyedQueue } from "./keyed-queue.ts";
export { limitedClients, limitedShownMs, noteLimited } from "./limited-clients.ts";
export { nextId } from "./next-id.ts";
export { Quota } from "./quota.ts";
export { Shares } from "./shares.ts";
export { Slots } from "./slots.ts";
