/** The only interface to Linux: the contract and the netlink implementation. */

export type * from "./bpf/traffic-control.ts";
export { checkCapabilities, missingCapabilities } from "./capabilities.ts";
export { chosenRoute } from "./chosen-route.ts";
export type { Flow, FlowDeletion, FlowFilter, FlowTuple, TcpEntries } from "./conntrack/flow.ts";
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
export { openKernel } from "./netlink/open-kernel.ts";
export type * from "./objects.ts";
export type * from "./operation.ts";
export { tryConnect } from "./packets/connect.ts";
export { echo, type ProbeOptions, type ProbeResult } from "./packets/echo.ts";
export { refusedErrno } from "./refusal.ts";
export type { HeldPort } from "./sockets/hold-port.ts";
export { spreadMetric } from "./spread-metric.ts";
export {
  type Connection,
  hasPorts,
  type LoggedPacket,
  type NftCounts,
  type TrackedConnection,
  type Traffic,
} from "./traffic/traffic.ts";
export * from "./wireguard/index.ts";

export const loadHoldPort = () => import("./sockets/hold-port.ts");
