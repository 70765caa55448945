/** The only interface to Linux: the contract and the netlink implementation. */

export type * from "./bpf/traffic-control.ts";
export { chosenRoute } from "./chosen-route.ts";
export type { Flow, FlowFilter } from "./conntrack/index.ts";
export { describeOperation } from "./describe-operation.ts";
export { DescriptorStore } from "./descriptor-store.ts";
export {
  defaultScope,
  isFloodMac,
  localTable,
  mainTable,
  scopeHost,
  scopeLink,
  scopeUniverse,
} from "./entries.ts";
export type * from "./kernel.ts";
export { applyAll } from "./kernel.ts";
export { openPipe, readFileAttributes, removeFileAttribute, setFileAttribute } from "./libc/files.ts";
export { trimMalloc } from "./libc/malloc.ts";
export { createNetns, deleteNetns } from "./libc/named-netns.ts";
export { openKernel } from "./netlink/index.ts";
export type * from "./objects.ts";
export type * from "./operation.ts";
export { echo, type ProbeOptions, type ProbeResult, tryConnect } from "./packets/index.ts";
export { refusedErrno } from "./refusal.ts";
export { spreadMetric } from "./spread-metric.ts";
export type { Connection, LoggedPacket, NftCounts, TrackedConnection, Traffic } from "./traffic/index.ts";
export { hasPorts } from "./traffic/index.ts";
export * from "./wireguard/index.ts";
