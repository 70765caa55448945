/** The declarations of network policies. */

import type { Listed, Maybe, Named, ProblemDeclarations } from "../../base/problems/index.ts";
import { byKind, nodesNamed, ofFault } from "../../base/problems/index.ts";
import { fabricSettings } from "../../base/tenancy/index.ts";
import { count, someOf } from "../../base/text/index.ts";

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
    "policies-outdated": {
      effect: "the kernel does not have the current policies",
      forOwner: {
        summary: (names) => `the kernel there refuses policy ${names}, which allows nothing`,
        fix: "ask the operator for the cause, or remove the policy",
      },
      words: ofFault("the packet filter is not up to date: "),
    },
    /** A policy cannot be read, and allows nothing. */
    "policy-unreadable": {
      forOwner: {
        summary: (names) => `policy ${names} is unreadable there, and allows nothing`,
        fix: "ask the operator to upgrade the node, or remove the policy",
      },
      words: ({ names, error }: Listed<"names"> & Maybe<"error">) => ({
        summary: `unreadable ${names.length === 1 ? "policy" : "policies"} ${someOf(names)} ${names.length === 1 ? "allows" : "allow"} nothing${error === undefined ? "" : ` (${error})`}`,
        fix: error === undefined ? "install the servers' release" : "correct it with kubectl",
      }),
    },
    /** New selectors lack the containers of a node whose agent does not report them. */
    "policy-members-overdue": ({ nodes }: Listed<"nodes">) => ({
      summary: `new selectors match no container of ${nodesNamed(nodes)} until ${nodes.length === 1 ? "its agent reports" : "their agents report"} them`,
      fix: "start the agent there, or see its status",
    }),
    /** Policies of a layer-2 network need `br_netfilter`. */
    "bridge-filter-off": ({ settings }: Listed<"settings">) => ({
      summary:
        "br_netfilter is off, so policies close the containers of layer-2 networks that they select, and audit mode sees nothing there",
      fix: `run \`modprobe br_netfilter\` and \`sysctl -w ${settings.map((name) => `net.bridge.${name}=1`).join(" ")}\``,
    }),
    /** Pods are closed until their policies or their labels are known. */
    "pods-closed": byKind({
      uncopied: ({ name }: Named<"name">) => ({
        summary: `pods are closed until a server has copied the policies of cluster ${name}`,
        fix: `check that the servers run with --kubernetes ${name}`,
      }),
      unknown: ({ pods }: Listed<"pods">) => ({
        summary: `${count(pods.length, "pod is", "pods are")} closed until the API server reports ${pods.length === 1 ? "it" : "them"}: ${someOf(pods)}`,
        fix: "see the row kubernetes",
      }),
    }),
  } satisfies ProblemDeclarations,
};
