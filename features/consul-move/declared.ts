/** The declarations of the move from Consul. */

import type { ErrorDeclarations } from "../../base/errors/index.ts";
import { byKind, type Listed, ofFault, type ProblemDeclarations } from "../../base/problems/index.ts";
import { fabricSettings } from "../../base/tenancy/index.ts";
import { someOf } from "../../base/text/index.ts";

export const declared = {
  keys: { [fabricSettings]: ["consul-move/"] },
  tables: {
    redirect: {
      family: "inet",
      name: "heddle_consul",
      holds: fabricSettings,
    },
  } as const,
  problems: {
    /** A host cannot carry out its part of a move from Consul, or does not know which side is the authority. */
    "consul-move-stuck": byKind({
      ahead: () => ({
        summary: "the servers know an earlier stage of the move, as after a restore, and may refuse writes",
        fix: "run `heddle consul switch --dry-run` on a server, which records the hosts' stage",
      }),
      undecided: () => ({
        summary: "no server has told this host the decision, so its requests fail",
        fix: "restore its connection to the servers, and their quorum",
      }),
      failed: ofFault(),
    }),
    /** A service or check of the host's Consul agent cannot be copied, which prevents the switch. */
    "consul-copy-incomplete": ({ obstacles: [first, ...more] }: Listed<"obstacles">) => ({
      summary: `${more.length > 0 ? "some registrations" : "a registration"} of Consul cannot be copied: ${first}`,
      fix: "`heddle consul import --dry-run` on a server lists all",
    }),
    /** A client has changed Consul's keys after the switch to Heddle. */
    "consul-written-after-switch": ({ written }: Listed<"written">) => ({
      summary: `a client has ${written.length > 0 ? `written ${someOf(written)}` : "deleted a key"} in Consul since the switch, past the agents of Heddle; that change is not in Heddle`,
      fix: "let that client use a host that runs Heddle, repeat its change there, and finish the move",
    }),
    /** A host runs Consul without Heddle after the switch, so its clients get outdated data. */
    "consul-used-after-switch": ({ hosts }: Listed<"hosts">) => ({
      summary: `Consul runs without Heddle on ${someOf(hosts)}, so the clients there get outdated data`,
      fix: "run `heddle join --beside-consul` there, or stop Consul there",
    }),
  } satisfies ProblemDeclarations,
  /** The move from Consul. */
  errors: {
    /**
     * A switch could not be completed. All hosts stay on the side that the message names, and no write is lost.
     * Fix: Remove the cause that the message names, and repeat the command.
     */
    MOVE_ABORTED: { http: 409 },
    /**
     * The stage of the move, a host or an entry of Consul prevents the command or the write. Nothing was changed.
     * Fix: `heddle status` shows the stage, and `heddle consul switch --dry-run` lists all obstacles.
     */
    MOVE_REFUSED: { http: 409 },
    /**
     * Consul has refused a request, or its ACLs have removed entries from the answer.
     * Fix: Repeat the set-up of that host with another token in `CONSUL_HTTP_TOKEN`. A server needs the policy
     * `global-management`. A node needs only `agent:read`, `node:write` and `service:write` for all names.
     */
    MOVE_REQUEST_REFUSED: { http: 502 },
    /**
     * Heddle cannot follow a setting of the host's Consul agent, or has a setting that contradicts it.
     * Fix: Change the setting that the message names. docs/reference/consul-move.md lists all that matter.
     */
    MOVE_SETTING_REFUSED: {},
    /**
     * The Consul agent of this host does not answer.
     * Fix: Start it, or give `--beside-consul` its address.
     */
    MOVE_CONSUL_UNREACHABLE: { http: 502 },
  } satisfies ErrorDeclarations,
};
