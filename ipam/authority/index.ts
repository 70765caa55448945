/** The servers' side: networks, node leases, claims of blocks and of single addresses. */
export type { ClaimBlockRequest } from "./block-claims.ts";
export { networksMax } from "./network-plan.ts";
export { retiredNodeLeasesMax } from "./node-leases.ts";
export { changePins, type Pin, pinOf } from "./pins.ts";
export { PoolAuthority } from "./pool-authority.ts";
export type { PoolUse } from "./pool-use.ts";
export type { ClaimStaticRequest } from "./static-claims.ts";
