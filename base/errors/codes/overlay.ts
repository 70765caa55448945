/** Container interfaces and paths between nodes. */
export const overlayCodes = {
  /**
   * A container interface could not be created, and everything created for it was removed. The message contains
   * the kernel's reason, such as a name that the container already has, a namespace that ended, or an option that
   * the kernel lacks.
   * Fix: Correct that and start the container again.
   */
  OVERLAY_ATTACH_FAILED: {},
  /**
   * A container interface lacks a part of its configuration. `details.missing` lists the parts in the syntax of
   * `ip`. Heddle repairs the host's side by itself.
   * Fix: To repair the container's side, attach the container again.
   */
  OVERLAY_ENDPOINT_DRIFT: {},
  /**
   * The host end of a container interface is gone, but the endpoint is still registered. Usually the container's
   * namespace ended without a detach.
   * Fix: Detach the container, or restart it.
   */
  OVERLAY_ENDPOINT_LOST: {},
  /**
   * Heddle needs a link name (`heddle0` or `hd…`) that another program's link already has. Heddle does not change
   * that link.
   * Fix: Rename or delete it.
   */
  OVERLAY_NAME_TAKEN: {},
  /**
   * The node is attaching the maximum number of containers.
   * Fix: None is needed: the container runtime retries by itself.
   */
  OVERLAY_QUEUE_FULL: {},
  /**
   * No backend that the network allows leads to a node. The network is `direct` only and the node is on another
   * link, or the two nodes have no common underlay address family or VXLAN port.
   * Fix: Change the network's backend or the node's underlay addresses.
   */
  OVERLAY_REMOTE_UNREACHABLE: {},
  /**
   * Two nodes or endpoints need the same kernel entry, or another program's route is in its place. The other
   * program's route stays, or the first of the two by name keeps the entry.
   * Fix: Check whether a node is registered twice, or remove the other route.
   */
  OVERLAY_ROW_CONFLICT: {},
  /**
   * No link of this host has one of the node's underlay addresses.
   * Fix: Start the agent with the addresses that the host has.
   */
  OVERLAY_UNDERLAY_MISSING: {},
  /**
   * Another program or WireGuard device has the UDP port.
   * Fix: Free it, or choose another one with `--wireguard-port`.
   */
  OVERLAY_WIREGUARD_PORT_TAKEN: {},
} as const;
