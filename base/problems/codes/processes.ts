/** Any process of Heddle. */

import type { Fault } from "../../errors/index.ts";
import { ago, count, formatDuration, formatNumber, shellWord, someOf } from "../../text/index.ts";
import type { Advice, ProblemDeclarations } from "../declaration.ts";
import type { Counted, Flags, Listed, Maybe, Named } from "../wording.ts";
import { byKind, ending, ofFault } from "../wording.ts";

export const plainHttpFix = "set `acl: deny` on the servers, or remove plain-http";

const unitOf = (role: string) => (role === "up" ? "heddle" : `heddle-${role}`);

type Crashes = Named<"role"> &
  Counted<"crashes" | "withinMs"> &
  Flags<"mayBeMore" | "wasKilled"> &
  Maybe<"error">;

const report = "report the error with its stack trace from the log";

const dockerNetwork = ({ id, network }: Named<"id" | "network">) =>
  `the Docker network ${id.slice(0, 12)} in Heddle's network "${network}"`;

export const processProblems = {
  /** The configuration could not be reloaded, or a part of it is ignored. */
  "configuration-ignored": byKind({
    file: ofFault("", "correct the configuration"),
    plainHttpRefused: () => ({
      summary: "clients are refused, because the ACLs do not deny by default",
      fix: plainHttpFix,
    }),
    plainHttpClosed: ({ error }: Named<"error">) => ({
      summary: `not open: ${error}`,
      fix: "set plain-http to a free port on an address of this host",
    }),
    dockerOption: (facts: Named<"id" | "network" | "option" | "cure">) => ({
      summary: `${dockerNetwork(facts)} has the option ${facts.option}, which Heddle cannot follow`,
      fix: `recreate that Docker network ${facts.cure}`,
    }),
    dockerOptionsUnread: (facts: Named<"id" | "network">) => ({
      summary: `${dockerNetwork(facts)} may be more open than its options ask, because the agent cannot read them from the engine`,
      fix: "start the agent once with `--docker SOCKET` while Docker runs",
    }),
    swarmLabels: ({ names, max }: Listed<"names"> & Counted<"max">) => ({
      summary: `the deploy.labels of ${someOf(names)} exceed ${max} bytes, so they have no effect, and policies that select by labels close new tasks`,
      fix: "use a file of Traefik for long settings",
    }),
  }),
  /** The process recently ran out of file descriptors. */
  "descriptors-exhausted": ofFault(({ ageMs }: Counted<"ageMs">) => `${ago(ageMs)}: `),
  /** An agent or a server has its maximum of watchers, and refuses further blocking queries of the clients that have most. */
  "watchers-refused": {
    explainedBy: ["client-limited"],
    words: byKind({
      agent: ({ max }: Counted<"max">) => ({
        summary: `the agent forwards its maximum of ${formatNumber(max)} requests, and refuses further watchers of the clients that have most`,
        fix: "stop some watchers on this node, or let them watch one prefix instead of many keys",
      }),
      server: ({ max }: Counted<"max">) => ({
        summary: `the server holds its maximum of ${formatNumber(max)} blocking queries, and refuses further ones of the clients that have most`,
        fix: "raise limits.blocking-queries in the configuration file, and restart the server",
      }),
    }),
  },
  /** A client has reached its share of a limit within the last 30 s, so some of its requests were refused. */
  "client-limited": {
    forOwner: {
      summary: (names) => `clients exceed their share of a limit, so some requests are refused: ${names}`,
      fix: "stop these clients, or let them send fewer requests at a time",
    },
    words: ({ client, limits }: Named<"client"> & Listed<"limits">) => ({
      summary: `${client} exceeds its share of ${limits.join(" and of ")}, so some are refused`,
      fix: "stop that client, or let it send fewer at a time",
    }),
  },
  /** A certificate of the process is not valid now, and its replacement has not succeeded yet. */
  "certificate-invalid": ({ title, isEarly }: { title: string; isEarly: boolean }) => ({
    summary: `${title} ${isEarly ? "is not valid yet" : "has expired"} by the clock of this host, and is being replaced`,
    fix: "wait a minute; if the problem stays, check that the servers are reachable and that the clocks are right",
  }),
  /** The certificate of `--https-cert` ends soon. */
  "https-expiring": expiringFile,
  /** The certificate of `--https-client-ca`, `--dns-tls-cert`, `--store-cert` or `--store-ca` ends soon. */
  "certificate-file-expiring": expiringFile,
  /** The ACL token of an agent, or the one that applied a set, ends soon. */
  "acl-token-expiring": {
    forOwner: {},
    words: byKind({
      agent: ({ accessor, leftMs }: Named<"accessor"> & Counted<"leftMs">) => ({
        summary: `the agent's ACL token ${accessor} ${ending(leftMs)}`,
        fix: "write a token from `heddle acl token create` without --ttl to its file, --acl-dns-token-file or --acl-token-file, and run `heddle reload`",
      }),
      set: ({ set, leftMs }: Named<"set"> & Counted<"leftMs">) => ({
        summary: `the ACL token that applied set ${set} ${ending(leftMs)}`,
        fix: "run `heddle apply` with its file again, and with a token that does not expire",
      }),
    }),
  },
  /** A removed file or socket cannot be made again. */
  "file-gone": {
    isForDoctor: true,
    words: ({ path, directory, error }: Named<"path" | "directory" | "error">) => ({
      summary: `${path} is gone, and cannot be made again: ${error}`,
      fix: `make ${directory} a writable directory, and keep the process running until this problem has ended`,
    }),
  },
  /** A background task keeps failing. */
  "work-failing": { isForDoctor: true, words: ofFault(({ action }: Named<"action">) => `${action}: `) },
  /** The process has crashed at least three times within 24 hours, and last within 10 minutes. */
  "process-crashing": {
    isForDoctor: true,
    isImmediate: true,
    words: (facts: Crashes & Counted<"calmMs">) => ({
      summary: `heddle ${facts.role} ${crashWords(facts)}`,
      fix: `${whereToLook(facts)}; this problem ends ${formatDuration(facts.calmMs)} after the last crash`,
    }),
  },
  /** The process has contained an internal error within the last 10 minutes, or one that may have left work unfinished. */
  "process-defect": {
    isForDoctor: true,
    words: byKind({
      unfinished: ({ role, error }: Named<"role" | "error">) => ({
        summary: `work may be unfinished after an internal error: ${error}`,
        fix: `restart the process, as with \`systemctl restart ${shellWord(unitOf(role))}\`, and ${report}`,
      }),
      contained: ({ error, calmMs }: Named<"error"> & Counted<"calmMs">) => ({
        summary: `a request or a task failed with an internal error: ${error}`,
        fix: `${report}; this problem ends ${formatDuration(calmMs)} after the last one`,
      }),
    }),
  },
  /** The process has crashed or has refused its start under systemd, and does not run. Only `heddle doctor` can report this. */
  "process-ended": ({ refusal, recordPath, ...facts }: Crashes & Maybe<"refusal" | "recordPath">) => {
    const forget = recordPath === undefined ? "heddle down" : `rm ${shellWord(recordPath)}`;
    const start = `start it with \`systemctl start ${shellWord(unitOf(facts.role))}\`, or run \`${forget}\` if it is no longer needed`;
    const [state, advice] =
      refusal === undefined
        ? [`it ${crashWords(facts)}`, whereToLook(facts)]
        : [`its start failed: ${refusal}`, "remove that cause"];
    return { summary: `heddle ${facts.role} does not run; ${state}`, fix: `${advice}; then ${start}` };
  },
  /** The name of the datacenter cannot be part of a DNS name. */
  "datacenter-invalid": {
    isForDoctor: true,
    words: ({ summary, fix }: Fault) => ({
      summary,
      fix: `${fix}, with the same name on all machines, and restart Heddle there`,
    }),
  },
  /** A node has another name for the datacenter than its server. */
  "datacenter-differs": ({ own, ofServer }: Named<"own" | "ofServer">) => ({
    summary: `this node has the datacenter ${own}, but its server has ${ofServer}, so names with ${ofServer} do not resolve here`,
    fix: `give the agent \`--datacenter ${shellWord(ofServer)}\`, or that key in heddle.yaml, and restart it`,
  }),
  /** The process runs, but does not answer `heddle doctor`. */
  "process-silent": ofFault(),
  /** A row of the process has been `starting` for 8 s. */
  "part-starting": ofFault(),
  /** A part of the process cannot tell its status or its metrics. */
  "part-unreadable": byKind({
    status: ({ error }: Named<"error">) => ({ summary: `read its status: ${error}`, fix: "see the log" }),
    metrics: ({ failures }: { failures: readonly (readonly [part: string, error: string])[] }) => ({
      summary: `the last request lacked the metrics of ${failures.map(([part, error]) => `${part} (${error})`).join(", ")}`,
      fix: "see the log",
    }),
  }),
} satisfies ProblemDeclarations;

export function crashWords({ crashes, withinMs, mayBeMore, wasKilled, error }: Crashes): string {
  const times = `${mayBeMore ? "at least " : ""}${count(crashes, "time")}`;
  const head = `has crashed ${times} within ${formatDuration(withinMs)}`;
  if (!wasKilled) return `${head}, last with ${error}`;
  const earlier = error === undefined ? "" : `, and earlier with ${error}`;
  return `${head}, last without an error, as after SIGKILL or a lack of memory${earlier}`;
}

function whereToLook({ role, wasKilled }: Crashes): string {
  const log = `\`journalctl -u ${shellWord(unitOf(role))}\``;
  return wasKilled
    ? `find out what ended it with ${log} and \`journalctl -k\`, which shows a lack of memory`
    : `report the error with its stack trace from ${log}`;
}

function expiringFile(
  file: Maybe<"path"> & Counted<"leftMs"> & Flags<"isAuthority" | "needsRestart">,
): Advice {
  const change = file.isAuthority ? "add the next authority to the file" : "replace the file and its key";
  const fix = file.needsRestart ? `${change}, and restart the server` : change;
  return { summary: `the certificate ${file.path} ${ending(file.leftMs)}`, fix };
}
