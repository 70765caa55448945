/** The etcd that the servers run. */
import { shellWord, someOf } from "../../text/index.ts";
import type { ProblemDeclarations } from "../declaration.ts";
import type { EtcdPorts, Flags, Listed, Maybe, Named } from "../wording.ts";
import { bothPorts, byKind, ofFault } from "../wording.ts";

/** The reasons that a server gives for the silence of its own member. */
const ownReasons = [
  "etcd-disk-slow",
  "etcd-disk-stalled",
  "etcd-disk-unusable",
  "etcd-not-running",
  "etcd-data-damaged",
  "etcd-data-lost",
] as const;

export const outgrownFix =
  "run `heddle down` here, and replace this server as a lost one, from an empty data directory; if all other servers are gone for good, stop it, run `heddle recover begin`, and start it";

type Quorum = Listed<"lost"> & Maybe<"survivor"> & Flags<"isPublic" | "isOwnSilent" | "isMajorityGone">;
type Member = Named<"name"> & Flags<"isSilent" | "isOwn" | "wasRunning"> & EtcdPorts;

const placeholder = (name: string) => `ADDRESS_OF_${name}`;
const forget = (name: string) => `run \`heddle forget ${shellWord(name)}\``;

export const etcdProblems = {
  /** The etcd that the servers run has no quorum. */
  "etcd-no-quorum": {
    isForDoctor: true,
    words: (facts: Quorum) => {
      // Servers behind a firewall cannot tell this one of its removal or of its new address.
      const first = facts.isPublic
        ? "if `heddle server ls` shows a quorum on another server, follow its advice, or join again if it lacks this one; otherwise "
        : "";
      return { summary: "etcd has no quorum, so nothing can be changed", fix: first + quorumFix(facts) };
    },
  },
  /** A majority of the servers has stopped at once, while their etcd still runs. The others refuse writes and current reads. */
  "servers-without-majority": {
    isForDoctor: true,
    words: ({ names, names: [first = ""] }: Listed<"names">) => ({
      summary: `servers ${someOf(names)} stopped at the same time, so this one answers only stale reads`,
      fix: `start them; if ${first} is lost for good, run \`heddle server forget ${shellWord(first)}\``,
    }),
  },
  /** A member of that etcd does not answer, or does not reach the leader. */
  "etcd-member-down": {
    explainedBy: [...ownReasons, "machine-down", "server-missing"],
    isForDoctor: true,
    words: (member: Member) => ({
      // All releases tell the two causes apart by these words (features/fabric-status/cut-links.ts).
      summary: `the etcd of ${member.name} ${member.isSilent ? "does not answer" : "does not reach the leader"}`,
      fix: memberFix(member),
    }),
  },
  /** This server has a new address, and does not find the others, which may have moved too; or a server's public address has changed. */
  "servers-moved": {
    isForDoctor: true,
    words: byKind({
      failed: ofFault(),
      moving: ({ address }: Named<"address">) => ({
        summary: `this server has the new public address ${address}, and is moving there`,
        fix: "wait a moment; if this lasts, run `heddle server ls` on another server",
      }),
      alone: ({ from, to, names, addresses }: Named<"from" | "to"> & Listed<"names" | "addresses">) => ({
        summary: `the address of this server has changed from ${from} to ${to}, and it does not find ${names.join(", ")} at ${addresses.join(", ")}`,
        fix: `if they have new addresses too, run \`heddle recover addresses ${names.map(placeholder).map(shellWord).join(" ")}\` here; otherwise start them, or check the firewalls; if they are lost for good, run \`heddle recover quorum\``,
      }),
      setting: (facts: Named<"publicAddress" | "configuredAddress"> & Flags<"hasQuorum">) => {
        const command = facts.hasQuorum
          ? "`heddle server move` on this server"
          : `\`heddle recover addresses ${shellWord(facts.configuredAddress)}\` on another server`;
        return {
          summary: `--public-address is ${facts.configuredAddress}, but the other servers know this one at ${facts.publicAddress}`,
          fix: `run ${command}, or correct the setting`,
        };
      },
      other: ({ name, address, ports }: Named<"name" | "address"> & EtcdPorts) => ({
        summary: `${name} has the new public address ${address}, and its etcd has not moved there yet`,
        fix: `if this lasts, open TCP ports ${bothPorts(ports)} between ${address} and the other servers, also at their providers`,
      }),
    }),
  },
  /** The etcd at a member's address belongs to another cluster. */
  "etcd-member-foreign": {
    isForDoctor: true,
    words: ({ name }: Named<"name">) => ({
      summary: `the etcd at the address of ${name} belongs to another cluster`,
      fix: forget(name),
    }),
  },
  /** This server's member does not run, and the server keeps starting it. */
  "etcd-not-running": { isForDoctor: true, words: ofFault() },
  /** The members of a majority respond, but too late. */
  "etcd-slow": {
    explainedBy: ["etcd-disk-slow"],
    isForDoctor: true,
    words: () => ({
      summary: "etcd has its majority, but answers late, so writes are slow or time out",
      fix: "check the disks and the load of the servers, and the network between them",
    }),
  },
  /** The flushes of this server's member take long. The leader's role moves to another server. */
  "etcd-disk-slow": {
    isForDoctor: true,
    words: ofDisk("is slow, so writes are late whenever etcd needs this server"),
  },
  /** The disk of this server's member does not finish a flush. */
  "etcd-disk-stalled": {
    isForDoctor: true,
    words: ofDisk("stands still, so its etcd takes no part in the quorum"),
  },
  /** This server's member cannot start, because its disk is full or refuses writes. */
  "etcd-disk-unusable": {
    isForDoctor: true,
    words: (facts: Named<"name" | "directory" | "reason"> & Flags<"isFull">) => ({
      summary: `the disk of ${facts.name} ${facts.isFull ? "is full" : `refuses writes (${facts.reason})`}, so its etcd cannot run`,
      fix: `${facts.isFull ? "make room" : "repair the file system"} below ${facts.directory} on ${facts.name}; etcd then starts by itself`,
    }),
  },
  /** This server's member can never start, because its data is damaged. */
  "etcd-data-damaged": {
    isForDoctor: true,
    words: ({ name, reason, hasCopy }: Named<"name" | "reason"> & Flags<"hasCopy">) => ({
      summary: `the etcd of ${name} cannot start, because its data is damaged (${reason})`,
      fix: hasCopy ? replacement(name) : "restore the fabric from a backup, because no other server votes",
    }),
  },
  /** This server has lost the data of its member. */
  "etcd-data-lost": {
    isForDoctor: true,
    words: ({ name }: Named<"name">) => ({ summary: `${name} has lost etcd's data`, fix: replacement(name) }),
  },
  /** This server is no longer a member. */
  "etcd-removed": {
    isForDoctor: true,
    words: ({ name }: Named<"name">) => ({
      summary: `${name} is no longer a member of etcd`,
      fix: `${joinAgain(name, "a server")}; to keep the machine only as a node, take a token from \`heddle token create --node ${shellWord(name)}\` instead`,
    }),
  },
  /** Another server has recovered the quorum or reset the CA without this one, or this one has a copy of the store from before its move to etcd. */
  "etcd-replaced": {
    isForDoctor: true,
    words: byKind({
      moved: ({ node }: Named<"node">) => ({
        summary: `node ${node} reports that the store has moved to etcd, so this server has an outdated copy, and admits no node`,
        fix: outgrownFix,
      }),
      recovered: ({ node }: Named<"node">) => ({
        summary: `node ${node} reports that the quorum was recovered without this server, whose store is outdated`,
        fix: "run `heddle down` here, and join this server to the recovered one again",
      }),
      record: ({ name, successor }: Named<"name" | "successor">) => ({
        summary: `${successor} has recovered the quorum or reset the CA without ${name}, whose store is outdated and takes no writes`,
        fix: joinAgain(name, successor),
      }),
    }),
  },
  /** This server is joining. */
  "etcd-joining": { isForDoctor: true, words: ofFault("this server is joining etcd: ") },
  /** The join of a third server has stalled, and has left two voters. */
  "etcd-join-stalled": {
    isForDoctor: true,
    words: ({ name, voters }: Named<"name"> & Listed<"voters">) => ({
      summary: `the join of ${name} has stalled, so the loss of ${voters.join(" or ")} stops all writes`,
      fix: `repeat the join there, or run \`heddle server forget ${shellWord(name)}\``,
    }),
  },
  /** etcd's database is full. */
  "etcd-full": {
    isForDoctor: true,
    words: () => ({
      summary: "etcd's database is full and refuses writes",
      fix: "if this lasts, delete keys",
    }),
  },
  /** The members have different data. */
  "etcd-diverged": {
    isForDoctor: true,
    words: () => ({
      summary: "the members of etcd have different data",
      fix: "restore the fabric from a backup",
    }),
  },
  /** The program of the running etcd is no longer installed. */
  "etcd-no-program": { isForDoctor: true, words: ofFault("etcd runs, but a restart would fail to ") },
  /** A newer etcd, or a new build of it, is installed, and the only voter cannot restart without a pause of writes. */
  "etcd-restart-needed": {
    isForDoctor: true,
    words: ({ installed, running }: Named<"installed" | "running">) => ({
      summary: `etcd ${installed} is installed, but the only voter runs ${installed === running ? "an earlier build" : running}`,
      fix: "restart the machine when writes may pause",
    }),
  },
  /** A change of the cluster keeps failing. */
  "etcd-step-failing": { isForDoctor: true, words: ofFault() },
} satisfies ProblemDeclarations;

export function recoveryCommand(lost: readonly string[]): string {
  return `heddle recover quorum --force --gone ${lost.map(shellWord).join(" ")}`;
}

function quorumFix({ lost, survivor, isOwnSilent, isMajorityGone }: Quorum): string {
  if (lost.length === 0) return "check that the servers reach each other";
  const repair = `start ${lost.join(", ")} or repair the network`;
  // A server that does not even hear its own member knows nothing about the others, and must not advise a recovery.
  if (isOwnSilent)
    return `${repair}; this server's own member does not answer either, so also run \`heddle server ls\` on another server`;
  if (!isMajorityGone) return `${repair}; if this lasts, the status names a further way`;
  const way = survivor
    ? `run \`${recoveryCommand(lost)}\` on ${survivor}`
    : "restore the fabric from a backup, because a learner cannot take over";
  return `${repair}; if that is impossible, ${way}`;
}

function memberFix({ name, isSilent, isOwn, wasRunning, ports }: Member): string {
  const reconnect = `repair the network between ${name} and the other servers, or open TCP ports ${bothPorts(ports)} in their firewalls`;
  if (wasRunning) return `${reconnect}; its server was running a moment ago, so also see its own status`;
  if (!isSilent) return reconnect;
  return isOwn
    ? `check the firewall of ${name}; if its process etcd hangs, end it with \`kill -9\`, and the server starts it again`
    : `start that server, or check its firewall and its own status; if it is lost for good, ${forget(name)}`;
}

function ofDisk(state: string) {
  return ({ name, directory }: Named<"name" | "directory">) => ({
    summary: `the disk of ${name} ${state}`,
    fix: `check the storage below ${directory} on ${name}; stop what keeps it busy, or give it a faster disk`,
  });
}

function replacement(name: string): string {
  return `run \`heddle server forget ${shellWord(name)}\` on another server, then ${joinAgain(name, "it")}`;
}

function joinAgain(name: string, where: string): string {
  return `run \`heddle token create --role server\` on ${where}, and join ${name} again with that token`;
}
