/** Keeps the kernel in the desired state. */
export { attachmentsMaxDefault } from "./attachments.ts";
export { floodPath } from "./flood-path.ts";
export type { Comparison, NodePlan } from "./node-pass.ts";
export { type PaceLimits, paceDefaults } from "./pace.ts";
export {
  Reconciler,
  type ReconcilerLimits,
  type ReconcilerStatus,
  reconcilerDefaults,
} from "./reconciler.ts";
export { type RollbackTarget, rollBackKernel } from "./rollback.ts";
