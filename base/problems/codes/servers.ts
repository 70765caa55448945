/** The store, the servers, and the state that the servers keep. */

import { ago, count, shellWord, someOf } from "../../text/index.ts";
import type { ProblemDeclarations } from "../declaration.ts";
import type { Counted, Flags, Listed, Maybe, Named } from "../wording.ts";
import { byKind, ending, ofFault } from "../wording.ts";

const ephemeralToken = (tenant: string | undefined) =>
  `heddle token create --ephemeral${tenant ? ` --tenant ${shellWord(tenant)}` : ""}`;

type Template = Named<"token"> & Maybe<"tenant">;

type Redundancy = Named<"engine"> &
  Counted<"present" | "members" | "answering" | "unasked"> & { servers: number | undefined };

export interface Setting {
  readonly name: string;
  readonly servers: readonly { readonly name: string; readonly settings: Named<string> | undefined }[];
}

export const withoutStore = "nothing can be registered or changed through it";

type Absence = Named<"name" | "address" | "label"> & Counted<"left" | "servers">;

const serversLeft = ({ left, servers }: Counted<"left" | "servers">) =>
  `${left} of ${count(servers, "server")} left`;

export const serverProblems = {
  /** A server cannot reach its store. */
  "store-lost": {
    explainedBy: ["servers-moved"],
    words: byKind({
      own: ({ engine, lastContactMs }: Named<"engine"> & Counted<"lastContactMs">) => ({
        summary: `${engine}: last contact ${ago(lastContactMs)}; only reads with --stale or ?stale work`,
        fix: "check the store and the network to it",
      }),
      unopened: ofFault(),
      fabric: ({ self, engine, silent }: Named<"self" | "engine"> & Listed<"silent">) => ({
        summary: `server ${self} has lost its store ${engine}${silent.length > 0 ? `: no response comes from ${someOf(silent)}` : ""}; ${withoutStore}`,
        fix: "check the store and the network to it; `heddle status --fabric` at another server shows whether only this one is affected",
      }),
    }),
  },
  /** The store, or the journal of an agent, refuses writes, for example on a full disk. */
  "writes-refused": {
    explainedBy: ["etcd-disk-unusable", "host-disk"],
    effect: "the agent cannot save changes, so new containers and services may fail",
    words: ofFault(),
  },
  /** Writes keep ending with an unknown outcome, for example because the leader of the store keeps changing. */
  "writes-uncertain": {
    explainedBy: ["etcd-disk-slow"],
    words: () => ({
      summary: "writes keep ending with an unknown outcome, although the store takes others",
      fix: "check the disks of the store's members and the network between them; `heddle server ls` shows the members",
    }),
  },
  /** Records of the store cannot be read. */
  "store-damaged": ({ records }: Counted<"records">) => ({
    summary: `${count(records, "record")} of the store cannot be read`,
    fix: "install the same release on all servers, or restore a backup",
  }),
  /** Servers or members of the store are missing; the status of the fabric names them. */
  "redundancy-reduced": ({ present, servers, engine, members, answering, unasked }: Redundancy) => ({
    summary: [
      servers === undefined ? "servers unknown" : `${present} of ${count(servers, "server")}`,
      `${answering} of ${count(members, `${engine} member`)}`,
      ...(unasked > 0 ? [`${unasked} not observed`] : []),
    ].join(", "),
    fix: "see `heddle status --fabric`",
  }),
  /** The fabric has fewer servers than it is meant to have. */
  "servers-too-few": byKind({
    count: ({ servers, intended }: Counted<"servers" | "intended">) => {
      const lacking = intended - servers;
      const effect = servers < 3 ? ", so the loss of one can stop all writes" : "";
      return {
        summary: `the fabric has only ${servers} of its ${intended} servers${effect}`,
        fix: `add ${count(lacking, "server")} with \`heddle token create --role server${lacking > 1 ? ` --uses ${lacking}` : ""}\`; if fewer are intended, run \`heddle server expect ${servers}\``,
      };
    },
    forced: ({ working, servers }: Counted<"working" | "servers">) => ({
      summary: `only ${working} of the fabric's ${servers} servers can be seen in etcd`,
      fix: "if the others are lost, add servers with `heddle token create --role server`",
    }),
  }),
  /** The server and the node of a machine are both down. The summary says whether its member of etcd is down too. */
  "machine-down": (facts: Absence & Flags<"hasEtcd" | "isAnswering">) => {
    const { name, address, hasEtcd, isAnswering, ...counts } = facts;
    const what = isAnswering
      ? `Heddle has stopped or hangs on machine ${name} at ${address}, whose etcd still answers`
      : `machine ${name} at ${address} is down or cut off, with its ${hasEtcd ? "server, its etcd" : "server"} and its node`;
    return {
      summary: `${what}, so DNS leaves out its services; ${serversLeft(counts)}`,
      fix: `start it, or run \`heddle status\` there; if it is lost for good, run \`heddle forget ${shellWord(name)}\``,
    };
  },
  /** An expected server has stopped, or cannot reach the store. */
  "server-missing": {
    explainedBy: ["machine-down", "servers-moved"],
    words: ({ name, address, label, ...counts }: Absence) => ({
      summary: `server ${name} at ${address} has stopped, or cannot reach the store; ${serversLeft(counts)}`,
      fix: `start it, or run \`heddle status\` on its host; if it is retired, run \`heddle server forget ${shellWord(label)}\``,
    }),
  },
  /** A member of etcd has joined, and its server has never started. */
  "server-unstarted": ({ name }: Named<"name">) => ({
    summary: `the etcd of ${name} runs, but its server has never started`,
    fix: `read its log, and start it again; to give up that join, run \`heddle down --purge\` there and \`heddle forget ${shellWord(name)}\` here`,
  }),
  /** A setting that must be the same on all servers differs between them, or from the value that the fabric uses. */
  "settings-differ": byKind({
    fabric: ({ name, current, servers, isUnanimous }: Setting & Named<"current"> & Flags<"isUnanimous">) => ({
      summary: `the fabric uses \`${name}: ${current}\`, but ${valuesOf(name, servers)}`,
      fix: `set \`${name}: ${current}\` on ${namesOf(servers)}, and restart there; to change the fabric's value, ${isUnanimous ? "set the new one again afterwards" : "restart every server with the new one"}`,
    }),
    servers: ({ name, servers }: Setting) => ({
      summary: `the servers differ in \`${name}\`: ${valuesOf(name, servers)}`,
      fix: "set the same value on all servers, and restart those that you have changed",
    }),
  }),
  /** Ephemeral machines that the fabric has forgotten cannot join again with their token. */
  "nodes-shut-out": {
    forOwner: {
      fix: "ask the operator for a new join token, and join these machines with it; or switch them off",
    },
    words: ({ nodes, tenant }: Listed<"nodes"> & Maybe<"tenant">) => ({
      summary: `${count(nodes.length, "ephemeral node")} (${someOf(nodes)}) cannot join again with the old token, so the containers there reach no other node`,
      fix: `run \`${ephemeralToken(tenant)}\`, and join each of these machines with the new token; or switch them off`,
    }),
  },
  /** A long-lived token of ephemeral nodes ends soon, or is nearly used up. */
  "join-token-expiring": {
    forOwner: { fix: "ask the operator for a new join token, and put it into the machine template" },
    words: ({
      leftMs,
      usesLeft,
      ...template
    }: Template & { leftMs: number | undefined; usesLeft: number }) => ({
      summary: `the token ${template.token} of ephemeral nodes ${leftMs === undefined ? `has ${count(usesLeft, "use")} left` : ending(leftMs)}`,
      // A token works again when a wrong clock is corrected, but not after its removal.
      fix: (leftMs === undefined ? "" : "if this server's clock is right, ") + templateRenewal(template),
    }),
  },
  /** No server has an address in the join line of a valid token of ephemeral nodes. */
  "join-token-serverless": {
    forOwner: { fix: "ask the operator for a new join token, and put it into the machine template" },
    words: (template: Template) => ({
      summary: `no server has an address in the join line of token ${template.token}, so its machines cannot join`,
      fix: templateRenewal(template),
    }),
  },
} satisfies ProblemDeclarations;

/** The fix for every problem of a machine template, which the status and the commands share. `token` is the ID. */
export function templateRenewal({ token, tenant }: Template): string {
  return `put a token from \`${ephemeralToken(tenant)}\` into the machine template, and run \`heddle token rm ${shellWord(token)}\` when the machines with the old token are gone`;
}

function valuesOf(name: string, servers: Setting["servers"]): string {
  const byValue = Map.groupBy(servers, ({ settings }) => settings?.[name] ?? "the default");
  return [...byValue]
    .map(([value, having]) => `${namesOf(having)} ${having.length === 1 ? "has" : "have"} ${value}`)
    .join(", and ");
}

function namesOf(servers: Setting["servers"]): string {
  return someOf(servers.map(({ name }) => name));
}
