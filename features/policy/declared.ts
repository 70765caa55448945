/** The declarations of network policies. */

import type { ProblemDeclarations } from "../../base/problems/index.ts";
import { fabricSettings } from "../../base/tenancy/index.ts";

export const declared = {
  keys: {
    "a container, with its address, names and labels": ["endpoint-pods/"],
    "a network policy": ["network-policies/", "policy-changes/"],
    [fabricSettings]: ["cluster-policies/"],
  },
  tables: {
    packets: { family: "inet", name: "heddle_policy", holds: "a network policy", refuses: true },
    frames: { family: "bridge", name: "heddle_policy", holds: "a network policy", refuses: true },
  } as const,
  problems: {
    /** The kernel does not have the current policies. */
    "policies-outdated": { effect: "the kernel does not have the current policies" },
    /** A policy cannot be read, and allows nothing. */
    "policy-unreadable": {
      forOwner: {
        summary: (names) => `policy ${names} is unreadable there, and allows nothing`,
        fix: "ask the operator to upgrade the node, or remove the policy",
      },
    },
    /** New selectors lack the containers of a node whose agent does not report them. */
    "policy-members-overdue": {},
    /** Policies of a layer-2 network need `br_netfilter`. */
    "bridge-filter-off": {},
    /** Pods are closed until their policies or their labels are known. */
    "pods-closed": {},
  } satisfies ProblemDeclarations,
};
