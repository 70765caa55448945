/** The code on which the uniqueness of addresses rests, and the tests that must notice a change of it. */
import { globSync } from "node:fs";

export const sources = globSync(
  [
    "ipam/**/*.ts",
    "overlay/nft/fence.ts",
    "overlay/reconcile/lease-timer.ts",
    "store/core/state-store.ts",
    "store/etcd/txn-plan.ts",
    "store/sqlite/{group-commit,kept-database,sqlite-store}.ts",
  ],
  { exclude: ["**/*.test.ts"] },
).toSorted();

/**
 * The nearest tests come first. Only tests that run the code in their own process can switch a mutant on. The simulation and
 * ipam/uniqueness.test.ts take no part, because each survivor would cost their minutes.
 */
export const tests = [
  "ipam/*/*.test.ts",
  "ipam/fence.test.ts",
  "overlay/reconcile/lease-timer.test.ts",
  "overlay/nft/fence.test.ts",
  "store/{core/state-store,etcd/txn-plan,sqlite/group-commit}.test.ts",
  "test/contract/store-{etcd-model,memory}.test.ts",
  "daemon/agent/dataplane/{dataplane,ipam-component}.test.ts",
  "daemon/agent/node/node-lease-holder.test.ts",
  "daemon/server/{ephemeral-sweep,fabric-backend,recovery,service-ranges}.test.ts",
  "store/sqlite/{disk-full,kept-database,sqlite-store}.test.ts",
].flatMap((pattern) => globSync(pattern).toSorted());
