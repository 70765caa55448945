/** The client for the Docker Engine: requests and events. */
export { EngineClient } from "./engine-client.ts";
export { type EngineEvent, parseEvent } from "./event.ts";
export { type EngineLimits, engineLimits } from "./limits.ts";
export { lines } from "./lines.ts";
export type { EngineNetwork } from "./network.ts";
