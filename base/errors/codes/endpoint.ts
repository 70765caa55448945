/** Attaching and detaching containers, with any plugin. */
export const endpointCodes = {
  /**
   * Too many attachments are waiting on this node. Nothing was done, and the container runtime tries again.
   * Fix: If it persists, check which kernel operation hangs.
   */
  ENDPOINT_BUSY: {},
  /**
   * Attaching or detaching a container took longer than the caller may wait. The operation continues to its end.
   * Fix: Send the call again, or detach the container.
   */
  ENDPOINT_DEADLINE: {},
  /**
   * The container interface is already attached with other parameters.
   * Fix: Detach it first.
   */
  ENDPOINT_EXISTS: {},
  /**
   * The container uses the host's own network namespace, so attaching it would change the host's interfaces and
   * routes.
   * Fix: Give the container its own namespace. Containers on the host network need no plugin.
   */
  ENDPOINT_HOST_NETWORK: {},
  /**
   * An entry of the endpoint journal cannot be read. The agent does not start, because it could lose an address or
   * allocate it twice.
   * Fix: Restore the agent's data directory, or remove the container and then delete the entry.
   */
  ENDPOINT_JOURNAL_INVALID: {},
  /**
   * The container uses an address without a lease. Usually its node was disconnected for too long, and its
   * addresses were reclaimed.
   * Fix: Recreate the container.
   */
  ENDPOINT_LEASE_LOST: {},
  /**
   * This node has the maximum number of endpoints (`limits.endpoints`).
   * Fix: Remove containers, run them on another node, or raise the limit.
   */
  ENDPOINT_LIMIT: {},
  /**
   * This node has no such container interface, or its attachment is not complete.
   * Fix: Attach it.
   */
  ENDPOINT_NOT_FOUND: {},
  /**
   * The host port already leads to another container, which the message names, or Heddle listens at that address, protocol
   * and port on this machine, as with its API, DNS, server, etcd, BGP or tunnels.
   * Fix: Choose another port.
   */
  ENDPOINT_PORT_TAKEN: {},
  /**
   * The container would be in a tenant's network, and also in one of another tenant or of the operator. Or another CNI plugin
   * would create its interface in a tenant's network. Or the network of Docker or podman, or the CNI list, is left from an earlier owner of the name.
   * Fix: Keep the container in the networks of one tenant, and offer common services in a network with `--policy shared`.
   * Recreate a network that is left over, or give the list a new name.
   */
  ENDPOINT_TENANT_CONFLICT: {},
  /**
   * Attaching a container failed, and so did the cleanup. The journal entry stays.
   * Fix: Detach the container to finish the cleanup.
   */
  ENDPOINT_UNWIND_FAILED: {},
} as const;
