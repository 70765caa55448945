/** Backups, and the recovery after a loss of the store. */
import { ago, count, formatAge, formatDuration, shellWord, someOf } from "../../text/index.ts";
import type { ProblemDeclarations } from "../declaration.ts";
import { byKind, type Counted, type Flags, type Listed, type Named } from "../wording.ts";

type Backups = Named<"server"> & Flags<"isExpected"> & { readonly goodAgeMs: number | undefined };

const last = ({ goodAgeMs }: Backups) =>
  goodAgeMs === undefined ? "it has made no good backup" : `its last good backup was ${ago(goodAgeMs)}`;
const host = ({ server, isExpected }: Backups) => (isExpected ? server : "a server's host");
const ended = ({ server }: Backups) =>
  `if you have ended these backups, run \`heddle snapshot unwatch ${shellWord(server)}\``;

export const recoveryProblems = {
  /** The servers collect the address plan from the nodes, and admit none meanwhile. */
  "recovery-running": byKind({
    own: () => ({
      summary: "recovery of the address plan in progress, nodes cannot join",
      fix: "run `heddle recover status` for the next step",
    }),
    fabric: () => ({
      summary: "a recovery of the address plan is in progress, so nodes cannot join or get new addresses",
      fix: "run `heddle recover status` on a server's host for the next step",
    }),
  }),
  /** A node has shown that the store was restored from an older copy, so the servers have begun a recovery. */
  "store-older": ({ witness }: Named<"witness">) => ({
    summary: `the servers' store was restored from an older copy, as node ${witness} has shown, so the servers admit no node and hand out no address`,
    fix: "run `heddle recover finish` on a server's host; if it refuses, `heddle recover status` shows the next step",
  }),
  /** Machines of tenants know a later state of the store, which may be an older copy. Only they are refused. */
  "tenant-nodes-newer": ({ nodes }: Listed<"nodes">) => ({
    summary: `${count(nodes.length, "machine")} of tenants (${someOf(nodes)}) cannot join, and may show that the store was restored from an older copy`,
    fix: olderStoreOfTenantFix(nodes),
  }),
  /** Nodes are refused, because their containers have addresses from another store. */
  "nodes-of-other-store": ({ nodes }: Listed<"nodes">) => ({
    summary: `${count(nodes.length, "node is", "nodes are")} refused (${someOf(nodes)}), because containers there have addresses from another store`,
    fix: otherStoreFix(nodes.slice(0, 5)),
  }),
  /** A regular backup has failed. */
  "backup-failed": {
    explainedBy: ["host-disk"],
    words: (facts: Backups) => ({
      summary: `the backup on ${facts.server} has failed; ${last(facts)}`,
      fix: `correct the cause, then run \`systemctl start heddle-backup\` or your own backup job on ${host(facts)}; ${ended(facts)}`,
    }),
  },
  /** The `backup-command` has failed, so the last backup may exist only on its server. */
  "backup-command-failed": (facts: Backups) => ({
    summary: `the backup-command of ${facts.server} has failed, so its last backup may exist only there`,
    fix: `correct the command in /etc/heddle/heddle.yaml or its destination, then run \`systemctl start heddle-backup\` or your own backup job on ${host(facts)}`,
  }),
  /** No regular backup was reported for two intervals. */
  "backup-overdue": (facts: Backups & Counted<"ageMs" | "everyMs">) => ({
    summary: `${facts.server} has reported no backup for ${formatAge(facts.ageMs)}, but one is due every ${formatDuration(facts.everyMs)}; ${last(facts)}`,
    fix: `run \`systemctl enable --now heddle-backup.timer\` and \`systemctl start heddle-backup\` on ${host(facts)}, or repair your own backup job; ${ended(facts)}`,
  }),
} satisfies ProblemDeclarations;

export function olderStoreOfTenantFix(nodes: readonly string[]): string {
  return `if a server was restored, stop the servers, run \`heddle recover begin\`, start them, and run \`heddle recover finish\`; otherwise run \`heddle node revoke ${shellWord(nodes[0] ?? "NAME")}\``;
}

/** Returns the ways to admit nodes from another store, the most complete one first. */
export function otherStoreFix(nodes: readonly string[]): string {
  return `restore the backup with \`heddle snapshot restore FILE\` on a server's host, or without one run \`heddle recover begin\`; to disconnect the containers instead, run \`heddle recover cancel --gone ${nodes.map(shellWord).join(" ")}\``;
}
