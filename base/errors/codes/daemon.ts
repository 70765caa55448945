/** Starting, running and stopping a process. */
export const daemonCodes = {
  /**
   * A further server cannot join, and nothing was changed. For example, the fabric uses an etcd or Consul of its own, or
   * the new machine has another store or other settings.
   * Fix: Follow the message, and run the same command again. The token is still valid.
   */
  DAEMON_CANNOT_GROW: {},
  /**
   * `heddle node leave` changed nothing: containers are attached, no server is connected, or the process
   * is also a server.
   * Fix: Remove the containers, or pass `--force`. Without a server, run `heddle down --purge` on the node and `heddle
   * node forget --force NAME` on another host.
   */
  DAEMON_LEAVE_REFUSED: { http: 409 },
  /**
   * The node has ended its session and given up its addresses, but could not detach an endpoint or reach a server. Its
   * blocks stay claimed.
   * Fix: Repeat `heddle node leave`. If the agent was stopped meanwhile, run `heddle node forget --force NAME` on another
   * host.
   */
  DAEMON_LEAVE_FAILED: {},
  /**
   * Another process already runs this role with the same `--run-dir`.
   * Fix: Stop it with `heddle down`.
   */
  DAEMON_ALREADY_RUNNING: {},
  /**
   * A client tried to replace or remove a service or check that a file in `--services-dir` defines. The file would
   * bring it back, so the request is refused.
   * Fix: Edit the file that the message names, or choose another ID.
   */
  DAEMON_DEFINED_IN_FILE: { http: 409 },
  /**
   * `node.json` in the data directory holds the identity of the node, and it cannot be read.
   * Fix: Restore it from a backup. Without a backup, remove the file and run `heddle node forget` for the old
   * node. The node then joins as a new one.
   */
  DAEMON_IDENTITY_DAMAGED: {},
  /**
   * The data directory was written on another machine, or another machine runs the same member of etcd. Heddle starts
   * nothing, because a copy would take names and writes from its original.
   * Fix: If this is the original with a new id, or replaces it for good, run `heddle recover machine --moved`. Otherwise run `heddle recover machine
   * --new`, and join with a token.
   */
  DAEMON_MACHINE_COPIED: { exit: 5 },
  /**
   * A process would listen without encryption on an address that other machines can reach.
   * Fix: Use `--https` to serve other hosts. On a network that you trust, an agent can use `--plain-http`, which needs
   * `--acl deny` on the servers. `--insecure` allows any address, but also turns off TLS between agents and servers.
   */
  DAEMON_INSECURE: { exit: 2 },
  /**
   * This node does not know the name yet, and no server answered in time, or the name's datacenter is unreachable.
   * DNS returns SERVFAIL, so resolvers retry.
   * Fix: Run `heddle status` to see which server the agent uses, and `heddle link ls` for another datacenter.
   */
  DAEMON_NAME_UNAVAILABLE: {},
  /**
   * `--node` gives a new name to a node that has attached containers or a certificate for the old name. Nothing
   * was changed.
   * Fix: Start it with the name in the message.
   *
   * To rename the node, stop its containers first and start the agent with a new `--join-token`. Then run `heddle
   * node forget OLD`, which frees the addresses of the old name after its lease, or at once with `--force`.
   */
  DAEMON_NODE_RENAMED: {},
  /**
   * A process has run out of file descriptors, so it closes new connections, including those of the CNI plugin and
   * of `heddle status`.
   * Fix: Find the clients with `ss -tnp`, or raise the limit: at once with `prlimit --pid PID --nofile=N:N`,
   * permanently with `LimitNOFILE` in the unit. The process recovers without a restart.
   */
  DAEMON_NO_DESCRIPTORS: {},
  /**
   * A process of Heddle exists on this host, but does not answer. A signal has suspended it, or it hangs.
   * Fix: Resume a suspended process with `kill -CONT PID`. Otherwise check its log and the load of the host. If it stays
   * silent, end it with `kill -9 PID` and start it again.
   */
  DAEMON_NOT_ANSWERING: {},
  /**
   * An option of a process has an invalid value, or two options contradict each other. The message names them.
   * Fix: Correct the command line or the configuration.
   */
  DAEMON_OPTION_INVALID: { exit: 2 },
  /**
   * Heddle could not remove everything from the host. The message names the first thing that is left. A purge also
   * refuses to begin if its data directory is not that of the agent which has set up this host.
   * Fix: Correct the cause and run the purge again.
   */
  DAEMON_PURGE_INCOMPLETE: {},
  /**
   * A part of the agent or the server is listed twice, before a part that it needs, or after a part that reads its
   * hook while opening. Only a change of the source causes this.
   * Fix: Move the part's line in `features/agent-parts.ts` or `features/server-parts.ts`.
   */
  DAEMON_PART_ORDER: {},
  /**
   * `heddle server forget` found no server of this name or address, or several. Or `heddle snapshot unwatch` found no
   * backups of this server.
   * Fix: Use the address, or for backups the name, that `heddle status --fabric` shows.
   */
  DAEMON_SERVER_NOT_FOUND: { http: 404, exit: 4 },
  /**
   * `heddle server forget` refuses a server that runs. One that was killed may count as running for another 10 s.
   * Fix: Run `heddle server leave` on its host. With your own etcd or Consul, stop the server, and repeat the command.
   */
  DAEMON_SERVER_RUNNING: { http: 409 },
  /**
   * `heddle node revoke` refuses the machine of a server, running or missing, because a server reaches the store without the certificate of a node.
   * Fix: Run `heddle server leave` on that machine, or switch it off and run `heddle server forget NAME`. Then repeat the command, and purge or destroy the machine's disk.
   */
  DAEMON_NODE_IS_SERVER: { http: 409 },
  /**
   * A running process refused its changed configuration, or did not answer. It keeps its previous settings.
   * Fix: Correct the file as the message says, and reload again. A restart with this file would fail.
   */
  DAEMON_RELOAD_FAILED: {},
  /**
   * A process did not stop in time. The message contains its PID.
   * Fix: Check its log, then stop it with `kill -9 PID`. Stop a process that systemd runs with `systemctl stop`,
   * as root.
   */
  DAEMON_STOP_FAILED: {},
  /**
   * A full restore needs a store without nodes and user data, and this one has some. Nothing was changed.
   * Fix: To undo a change in the running fabric, add `--key`, `--prefix`, `--policy` or `--user-data`, and omit
   * `--store`. To replace the store, name a new file or another `--store-prefix`, and start the servers with that.
   */
  DAEMON_STORE_IN_USE: {},
  /**
   * A file of `--https-cert`, `--https-key` or `--https-client-ca` cannot be read or is not PEM, or the
   * certificate and the key do not match. A starting process stops. A running process logs the error and keeps the
   * previous files in use.
   * Fix: Correct the file: the process reads it again every 10 s and on SIGHUP.
   */
  DAEMON_TLS_FAILED: { exit: 2 },
  /**
   * `heddle trace` does not know one of the two ends, or several containers have an ID that starts with the given
   * text, or the target is the address of a Kubernetes Service.
   * Fix: Use the full ID of the container, its address, the name of a service or node, or run the command on the
   * container's node.
   */
  DAEMON_TRACE_END: { http: 404, exit: 4 },
} as const;
