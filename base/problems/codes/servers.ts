/** The store, the servers, and the state that the servers keep. */
import type { ProblemDeclarations } from "../declaration.ts";

/** The reasons that a server gives for the silence of its own member. */
const ownReasons = [
  "etcd-disk-slow",
  "etcd-disk-stalled",
  "etcd-disk-unusable",
  "etcd-not-running",
  "etcd-data-damaged",
  "etcd-data-lost",
] as const;

export const serverProblems = {
  /** A server cannot reach its store. */
  "store-lost": { explainedBy: ["servers-moved"] },
  /** The store, or the journal of an agent, refuses writes, for example on a full disk. */
  "writes-refused": {
    explainedBy: ["etcd-disk-unusable", "host-disk"],
    effect: "the agent cannot save changes, so new containers and services may fail",
  },
  /** Writes keep ending with an unknown outcome, for example because the leader of the store keeps changing. */
  "writes-uncertain": { explainedBy: ["etcd-disk-slow"] },
  /** Records of the store cannot be read. */
  "store-damaged": {},
  /** Servers or members of the store are missing; the status of the fabric names them. */
  "redundancy-reduced": {},
  /** The etcd that the servers run has no quorum. */
  "etcd-no-quorum": { isForDoctor: true },
  /** A majority of the servers has stopped at once, while their etcd still runs. The others refuse writes and current reads. */
  "servers-without-majority": { isForDoctor: true },
  /** A member of that etcd does not answer, or does not reach the leader. */
  "etcd-member-down": { explainedBy: [...ownReasons, "machine-down", "server-missing"], isForDoctor: true },
  /** This server has a new address, and does not find the others, which may have moved too; or a server's public address has changed. */
  "servers-moved": { isForDoctor: true },
  /** The etcd at a member's address belongs to another cluster. */
  "etcd-member-foreign": { isForDoctor: true },
  /** This server's member does not run, and the server keeps starting it. */
  "etcd-not-running": { isForDoctor: true },
  /** The members of a majority respond, but too late. */
  "etcd-slow": { explainedBy: ["etcd-disk-slow"], isForDoctor: true },
  /** The flushes of this server's member take long. The leader's role moves to another server. */
  "etcd-disk-slow": { isForDoctor: true },
  /** The disk of this server's member does not finish a flush. */
  "etcd-disk-stalled": { isForDoctor: true },
  /** This server's member cannot start, because its disk is full or refuses writes. */
  "etcd-disk-unusable": { isForDoctor: true },
  /** This server's member can never start, because its data is damaged. */
  "etcd-data-damaged": { isForDoctor: true },
  /** This server has lost the data of its member. */
  "etcd-data-lost": { isForDoctor: true },
  /** This server is no longer a member. */
  "etcd-removed": { isForDoctor: true },
  /** Another server has recovered the quorum or reset the CA without this one, or this one has a copy of the store from before its move to etcd. */
  "etcd-replaced": { isForDoctor: true },
  /** This server is joining. */
  "etcd-joining": { isForDoctor: true },
  /** The join of a third server has stalled, and has left two voters. */
  "etcd-join-stalled": { isForDoctor: true },
  /** The fabric has fewer servers than it is meant to have. */
  "servers-too-few": {},
  /** etcd's database is full. */
  "etcd-full": { isForDoctor: true },
  /** The members have different data. */
  "etcd-diverged": { isForDoctor: true },
  /** The program of the running etcd is no longer installed. */
  "etcd-no-program": { isForDoctor: true },
  /** A newer etcd, or a new build of it, is installed, and the only voter cannot restart without a pause of writes. */
  "etcd-restart-needed": { isForDoctor: true },
  /** A change of the cluster keeps failing. */
  "etcd-step-failing": { isForDoctor: true },
  /** The server and the node of a machine are both down. The summary says whether its member of etcd is down too. */
  "machine-down": {},
  /** An expected server has stopped, or cannot reach the store. */
  "server-missing": { explainedBy: ["machine-down", "servers-moved"] },
  /** A member of etcd has joined, and its server has never started. */
  "server-unstarted": {},
  /** A setting that must be the same on all servers differs between them, or from the value that the fabric uses. */
  "settings-differ": {},
  /** The servers collect the address plan from the nodes, and admit none meanwhile. */
  "recovery-running": {},
  /** A node has shown that the store was restored from an older copy, so the servers have begun a recovery. */
  "store-older": {},
  /** Machines of tenants know a later state of the store, which may be an older copy. Only they are refused. */
  "tenant-nodes-newer": {},
  /** Ephemeral machines that the fabric has forgotten cannot join again with their token. */
  "nodes-shut-out": {
    forOwner: {
      fix: "ask the operator for a new join token, and join these machines with it; or switch them off",
    },
  },
  /** Nodes are refused, because their containers have addresses from another store. */
  "nodes-of-other-store": {},
  /** A regular backup has failed. */
  "backup-failed": { explainedBy: ["host-disk"] },
  /** The `backup-command` has failed, so the last backup may exist only on its server. */
  "backup-command-failed": {},
  /** No regular backup was reported for two intervals. */
  "backup-overdue": {},
  /** A long-lived token of ephemeral nodes ends soon, or is nearly used up. */
  "join-token-expiring": {
    forOwner: { fix: "ask the operator for a new join token, and put it into the machine template" },
  },
  /** No server has an address in the join line of a valid token of ephemeral nodes. */
  "join-token-serverless": {
    forOwner: { fix: "ask the operator for a new join token, and put it into the machine template" },
  },
  /** The link to another datacenter is stale, unreachable or refused. */
  "link-broken": {},
  /** A link reaches only one of the other datacenter's servers, so it depends on that one. */
  "link-one-server": {},
  /** Instances of another datacenter are left out, because their addresses collide with local ones. */
  "link-collision": {},
  /** A service names a failover target that does not exist. */
  "failover-unknown": {
    forOwner: {
      summary: (names) => `the metadata heddle-failover names an unknown target (${names})`,
      fix: "correct the metadata, or ask the operator for a link to that datacenter",
    },
  },
  /** All pools of a network and family are used up, or a node gets no block. */
  "pool-full": { forOwner: {} },
} satisfies ProblemDeclarations;
