/** Links between datacenters: exports, copies of the exports of others, and their views for agents. */
export { linkOfHolder } from "../trust/link-holder.ts";
export { Federation } from "./federation.ts";
export { federationPrefix } from "./federation-records.ts";
export { datacenterViews, type RemoteViewItem } from "./federation-views.ts";
export { type LinkLimits, linkLimits } from "./limits.ts";
export type { AdmittedDatacenter, LinkStatus, LinkSummary } from "./link-status.ts";
export { exportedName, type LinkStore, linkTokenSpec } from "./link-store.ts";
