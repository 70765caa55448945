/** One container interface: attach, detach, check, and its kernel entries. */
export { attachEndpoint } from "./attach.ts";
export { checkEndpoint } from "./check.ts";
export { EndpointChurn } from "./churn.ts";
export { withdrawEndpoint } from "./detach.ts";
export { hostEntries, prefixOf } from "./entries.ts";
export { LinkReaper, type LinkReaperLimits } from "./link-reaper.ts";
export type { ContainerRouting, DefaultRoute } from "./routing.ts";
export { deviceSettings, putSetting } from "./settings.ts";
export type { AttachedEndpoint, BridgeLink, DetachTarget, EndpointSpec, Segment } from "./spec.ts";
