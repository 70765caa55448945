/** The fast path: cached responses for frequent names, and the thread that sends them. */
export { ResponseCache } from "./response-cache.ts";
export { WorkerUdpListener } from "./worker-listener.ts";
