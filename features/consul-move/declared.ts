/** The declarations of the move from Consul. */

import type { ErrorDeclarations } from "../../base/errors/index.ts";
import type { ProblemDeclarations } from "../../base/problems/index.ts";
import { fabricSettings } from "../../base/tenancy/index.ts";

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
    "consul-move-stuck": {},
    /** A service or check of the host's Consul agent cannot be copied, which prevents the switch. */
    "consul-copy-incomplete": {},
    /** A client has changed Consul's keys after the switch to Heddle. */
    "consul-written-after-switch": {},
    /** A host runs Consul without Heddle after the switch, so its clients get outdated data. */
    "consul-used-after-switch": {},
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
