/** Subscriptions to events within the process. */
export { Listeners } from "./listeners.ts";
