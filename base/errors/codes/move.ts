/** The move from Consul. */
export const moveCodes = [
  /**
   * A switch could not be completed. All hosts stay on the side that the message names, and no write is lost.
   * Fix: Remove the cause that the message names, and repeat the command.
   */
  "MOVE_ABORTED",
  /**
   * The stage of the move, a host or an entry of Consul prevents the command or the write. Nothing was changed.
   * Fix: `heddle status` shows the stage, and `heddle consul switch --dry-run` lists all obstacles.
   */
  "MOVE_REFUSED",
  /**
   * Consul has refused a request, or its ACLs have removed entries from the answer.
   * Fix: Repeat the set-up of that host with another token in `CONSUL_HTTP_TOKEN`. A server needs the policy
   * `global-management`. A node needs only `agent:read`, `node:write` and `service:write` for all names.
   */
  "MOVE_REQUEST_REFUSED",
  /**
   * Heddle cannot follow a setting of the host's Consul agent, or has a setting that contradicts it.
   * Fix: Change the setting that the message names. docs/reference/consul-move.md lists all that matter.
   */
  "MOVE_SETTING_REFUSED",
  /**
   * The Consul agent of this host does not answer.
   * Fix: Start it, or give `--beside-consul` its address.
   */
  "MOVE_CONSUL_UNREACHABLE",
] as const;
