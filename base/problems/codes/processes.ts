/** Any process of Heddle. */
import type { ProblemDeclarations } from "../declaration.ts";

export const processProblems = {
  /** The configuration could not be reloaded, or a part of it is ignored. */
  "configuration-ignored": {},
  /** The process recently ran out of file descriptors. */
  "descriptors-exhausted": {},
  /** An agent or a server has its maximum of watchers, and refuses further blocking queries of the clients that have most. */
  "watchers-refused": { explainedBy: ["client-limited"] },
  /** A client has reached its share of a limit within the last 30 s, so some of its requests were refused. */
  "client-limited": {
    forOwner: {
      summary: (names) => `clients exceed their share of a limit, so some requests are refused: ${names}`,
      fix: "stop these clients, or let them send fewer requests at a time",
    },
  },
  /** A certificate of the process is not valid now, and its replacement has not succeeded yet. */
  "certificate-invalid": {},
  /** The certificate of `--https-cert` ends soon. */
  "https-expiring": {},
  /** The certificate of `--https-client-ca`, `--dns-tls-cert`, `--store-cert` or `--store-ca` ends soon. */
  "certificate-file-expiring": {},
  /** The ACL token of an agent, or the one that applied a set, ends soon. */
  "acl-token-expiring": { forOwner: {} },
  /** A removed file or socket cannot be made again. */
  "file-gone": { isForDoctor: true },
  /** A background task keeps failing. */
  "work-failing": { isForDoctor: true },
  /** The process has crashed at least three times within 24 hours, and last within 10 minutes. */
  "process-crashing": { isForDoctor: true, isImmediate: true },
  /** The process has contained an internal error within the last 10 minutes, or one that may have left work unfinished. */
  "process-defect": { isForDoctor: true },
  /** The process has crashed or has refused its start under systemd, and does not run. Only `heddle doctor` can report this. */
  "process-ended": {},
  /** The name of the datacenter cannot be part of a DNS name. */
  "datacenter-invalid": { isForDoctor: true },
  /** A node has another name for the datacenter than its server. */
  "datacenter-differs": {},
  /** The process runs, but does not answer `heddle doctor`. */
  "process-silent": {},
  /** A row of the process has been `starting` for 8 s. */
  "part-starting": {},
  /** A part of the process cannot tell its status or its metrics. */
  "part-unreadable": {},
} satisfies ProblemDeclarations;
