/** Keeps the kernel in the desired state. */
export { floodPath } from "./flood-path.ts";
export type { Comparison } from "./node-pass.ts";
export { Reconciler, type ReconcilerStatus } from "./reconciler.ts";
export { type RollbackTarget, rollBackKernel } from "./rollback.ts";
