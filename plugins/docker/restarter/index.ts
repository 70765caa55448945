/** Starts containers again that the engine gave up on because Heddle had no network for them yet. */
export { Restarter, type RestarterStatus, restarterLimits } from "./restarter.ts";
