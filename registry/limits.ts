/**
 * Limits and times of a server's registry, collected for display and documentation. Each is defined where it is used.
 */
import { policyRulesBytesMax } from "../policy/index.ts";
import { aclLimits } from "./acl/acl-checks.ts";
import { aclSweepMs } from "./acl/acl-sweeper.ts";
import { rulesDepthMax } from "./acl/hcl.ts";
import { rulesBytesMax, rulesPerPolicyMax } from "./acl/parse-rules.ts";
import { rightsCachedMax } from "./acl/token-rights.ts";
import { writesBytesMax, writesPerTxnMax } from "./catalog/catalog-writer.ts";
import { changeBytesMax, changesMax } from "./change/change-log.ts";
import { segmentBytesMax, segmentsPerNodeMax } from "./coordinate/coordinate-writer.ts";
import { eventPayloadBytesMax, eventsMax, eventTextBytesMax, tenantEventsMax } from "./event/event-limits.ts";
import { endsInFlightMax } from "./expiry-worker.ts";
import {
  historyAgeDefaultMs,
  historyAgeMaxMs,
  historyBytesMax,
  historyCutsMax,
  historyRulesMax,
  historyVersionsDefault,
  historyVersionsMax,
} from "./history/history-model.ts";
import { historyTickMs } from "./history/history-pruner.ts";
import { prefixIndexesMax } from "./kv/kv-index.ts";
import { kvKeyBytesMax, kvTotalBytesMax, kvTtlMaxMs, kvTtlMinMs, kvValueBytesMax } from "./kv/kv-writer.ts";
import { treeKeysMax, treeReadBytesMax, treeWholeKeysMax } from "./kv/large-trees.ts";
import { lockDelayMaxMs, lockDelaysMax } from "./kv/lock-delays.ts";
import { pipelineLimits } from "./kv/pipelined-puts.ts";
import { tombstonesMax } from "./kv/tombstones.ts";
import { groupLimits } from "./kv/write-groups.ts";
import { ownWriteWaitMaxMs } from "./own-write.ts";
import { clusterPoliciesMax, clusterPolicyBytesMax } from "./policy/cluster-policy-writer.ts";
import { networkPoliciesMax, networkPolicyBytesMax } from "./policy/network-policy-writer.ts";
import { ownerPolicyLimits } from "./policy/owner-limits.ts";
import { publicAddressHoldMs } from "./public-addresses/holds.ts";
import { queryNameBytesMax } from "./query/query-index.ts";
import { queriesMax, queryBytesMax } from "./query/query-rules.ts";
import { regexStepsMax, regexWorkMax } from "./regex/pattern-steps.ts";
import { resourceDepthMax, resourcePathBytesMax, resourcePathsMax } from "./resource/resource-paths.ts";
import { pulseLimits } from "./servers/pulse-limits.ts";
import { serverLeaveMaxMs, serverTtlMs } from "./servers/server-presence.ts";
import { serviceAddressHoldMs } from "./service-addresses/address-assigner.ts";
import { serviceAddressesMax } from "./service-addresses/address-plan.ts";
import { virtualPortsMax } from "./service-addresses/port-map.ts";
import {
  sessionChecksMax,
  sessionNameBytesMax,
  sessionTtlMaxMs,
  sessionTtlMinMs,
} from "./session/plan-session.ts";
import { sessionsMax } from "./session/session-writer.ts";
import { txnOperationsMax } from "./txn/txn-model.ts";
import { confirmTimeoutMs, storeProbeMs } from "./wait/freshness.ts";
import { unusedPrefixesMax } from "./wait/unused-prefixes.ts";
import { waitersMax } from "./wait/waiters.ts";
import { writesQueuedMax } from "./write-queue.ts";

export const registryLimits = {
  kvKeyBytesMax,
  kvValueBytesMax,
  kvTotalBytesMax,
  treeWholeKeysMax,
  treeKeysMax,
  treeReadBytesMax,
  kvTtlMinMs,
  kvTtlMaxMs,
  resourcePathsMax,
  resourceDepthMax,
  resourcePathBytesMax,
  historyRulesMax,
  historyVersionsDefault,
  historyVersionsMax,
  historyAgeDefaultMs,
  historyAgeMaxMs,
  historyBytesMax,
  historyCutsMax,
  historyTickMs,
  waitersMax,
  unusedPrefixesMax,
  writesQueuedMax,
  ...groupLimits,
  ...pipelineLimits,
  writesPerTxnMax,
  writesBytesMax,
  ownWriteWaitMaxMs,
  confirmTimeoutMs,
  storeProbeMs,
  prefixIndexesMax,
  tombstonesMax,
  changesMax,
  changeBytesMax,
  txnOperationsMax,
  networkPoliciesMax,
  networkPolicyBytesMax,
  policyRulesBytesMax,
  ...ownerPolicyLimits,
  clusterPoliciesMax,
  clusterPolicyBytesMax,
  queriesMax,
  queryBytesMax,
  queryNameBytesMax,
  regexStepsMax,
  regexWorkMax,
  segmentsPerNodeMax,
  segmentBytesMax,
  eventsMax,
  tenantEventsMax,
  eventPayloadBytesMax,
  eventTextBytesMax,
  sessionsMax,
  sessionTtlMinMs,
  sessionTtlMaxMs,
  sessionChecksMax,
  sessionNameBytesMax,
  endsInFlightMax,
  serverTtlMs,
  serverLeaveMaxMs,
  ...pulseLimits,
  serviceAddressesMax,
  serviceAddressHoldMs,
  publicAddressHoldMs,
  virtualPortsMax,
  lockDelayMaxMs,
  lockDelaysMax,
  ...aclLimits,
  aclSweepMs,
  rulesBytesMax,
  rulesPerPolicyMax,
  rulesDepthMax,
  rightsCachedMax,
} as const;
