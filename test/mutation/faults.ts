/** Mutations that were written by hand, because each would break a promise. `test` must fail with each of them. */
export interface Fault {
  readonly title: string;
  readonly file: string;
  readonly from: string;
  readonly to: string;
  readonly test: string;
}

export const faults: readonly Fault[] = [
  {
    title: "a claim does not compare the node lease",
    file: "ipam/authority/block-claims.ts",
    from: "Object.values(keys).map((key) => snapshot.unchanged(key))",
    to: "Object.values(keys).filter((key) => key !== keys.nodeLease).map((key) => snapshot.unchanged(key))",
    test: "ipam/authority/pool-authority.test.ts",
  },
  {
    title: "a kept address skips another container's quarantine",
    file: "ipam/node/node-allocate.ts",
    from: "quarantine && formerOwner && !isSameOwner(quarantine.owner, formerOwner)",
    to: "false",
    test: "ipam/node/node-ipam.test.ts",
  },
  {
    title: "a commit does not check that its file still exists",
    file: "store/sqlite/kept-database.ts",
    from: "this.#database.commit(changes);\n    this.ensurePresent();",
    to: "this.#database.commit(changes);",
    test: "store/sqlite/kept-database.test.ts",
  },
  {
    title: "a node keeps no margin",
    file: "ipam/fence.ts",
    from: " - (marginMs ?? marginOf(reclaimAfterMs))",
    to: "",
    test: "ipam/node/node-ipam.test.ts",
  },
  {
    title: "a lease shrinks",
    file: "ipam/authority/node-leases.ts",
    from: "Math.max(nodeLease.reclaimAfterMs, terms.reclaimAfterMs)",
    to: "terms.reclaimAfterMs",
    test: "ipam/authority/lease-lengths.test.ts",
  },
  {
    title: "stored silence outlasts a renewal",
    file: "ipam/authority/lease-watch.ts",
    from: "silence?.renewal === renewal ? silence.ms : 0",
    to: "silence?.ms ?? 0",
    test: "ipam/authority/lease-lengths.test.ts",
  },
  {
    title: "a claim of an earlier epoch covers an address",
    file: "ipam/node/regain.ts",
    from: "claim?.epoch === epoch && claim.network === network",
    to: "claim?.network === network",
    test: "ipam/node/regain.test.ts",
  },
  {
    title: "a regained block covers its reserved addresses",
    file: "ipam/node/regain.ts",
    from: " && !block?.reserved.includes(ip)",
    to: "",
    test: "ipam/node/regain.test.ts",
  },
  {
    title: "a released address gets no quarantine",
    file: "ipam/node/node-step.ts",
    from: 'draft.put({ kind: "rest", network: name, pool, ip, owner });',
    to: "",
    test: "ipam/node/node-ipam.test.ts",
  },
  {
    title: "an allocation is acknowledged before its commit",
    file: "ipam/node/commit-queue.ts",
    from: "if (changes.length > 0) await",
    to: "for (const { waiting, effects } of group) waiting.resolve(effects); if (changes.length > 0) await",
    test: "ipam/node/node-ipam.test.ts",
  },
  {
    title: "a fenced node keeps its routes",
    file: "daemon/agent/dataplane/dataplane.ts",
    from: "this.#isMember ? state : { ...state, remotes: [] }",
    to: "state",
    test: "daemon/agent/dataplane/dataplane.test.ts",
  },
  {
    title: "a leaving node frees its predecessor's blocks",
    file: "daemon/server/addresses/node-departure.ts",
    from: "!node.fabric.isEphemeral && !wasEphemeral",
    to: "true",
    test: "daemon/server/ephemeral-sweep.test.ts",
  },
];
