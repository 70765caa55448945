/** Networks, pools, blocks, address leases and node leases. */
export const ipamCodes = {
  /**
   * Another container holds the requested address, the address lies in another node's block, or it is still in
   * quarantine (30 s after its last use, or longer on a node that has policies and no server). The message says which.
   * Fix: Request another address, or release this one first.
   */
  IPAM_ADDRESS_IN_USE: {},
  /**
   * The requested address lies outside the pools of the network. The message lists the pools.
   * Fix: Request an address from one of them.
   */
  IPAM_ADDRESS_OUTSIDE: {},
  /**
   * The requested address is the first or last of its pool, its gateway, or in an excluded range. Such addresses
   * are never allocated.
   * Fix: Request another one.
   */
  IPAM_ADDRESS_RESERVED: {},
  /**
   * A change of the address plan conflicted with other changes 32 times in a row, or other containers took all
   * addresses of 8 new blocks first.
   * Fix: Try again; this is safe.
   */
  IPAM_CONTENDED: { http: 503 },
  /**
   * The node may not allocate addresses. It has not joined yet, or no server has renewed its node lease for the time
   * that `heddle lease` shows, so another node may get its addresses. Running containers keep their
   * connections on the node.
   * Fix: Make a server reachable for the agent.
   */
  IPAM_FENCED: {},
  /**
   * The length of a node lease is out of range. Nothing was changed.
   * Fix: Choose 2 hours to 28 days for ordinary nodes, and 15 seconds to 28 days for ephemeral ones.
   */
  IPAM_LEASE_LENGTH_INVALID: { http: 400, exit: 2 },
  /**
   * A limit of the address plan is reached (docs/reference/limits.md). The details contain its name and value.
   * Fix: Remove what the message names, or try again if it names a queue.
   */
  IPAM_LIMIT: { http: 429 },
  /**
   * A network of that name already exists. `heddle network update` adds pools to it, and changes its labels and its access.
   * Fix: Choose another name, or delete the network.
   */
  IPAM_NETWORK_EXISTS: { http: 409 },
  /**
   * The definition of the network is not valid. The cause is its name, a pool that overlaps another pool or a
   * reserved range, a block size that does not fit, or a gateway or excluded range outside the pool. The message
   * says which.
   * Fix: Correct the definition.
   */
  IPAM_NETWORK_INVALID: { http: 400, exit: 2 },
  /**
   * The network cannot be deleted, because nodes hold blocks or addresses of it.
   * Fix: Stop its containers and try again when the nodes have returned their blocks. `--force` removes the
   * network at once; use it only if no container is on the network.
   */
  IPAM_NETWORK_IN_USE: { http: 409 },
  /**
   * No network has that name, the network is being deleted, or this node has not received it yet.
   * Fix: List the networks with `heddle network ls`, or create it with `heddle network create`.
   */
  IPAM_NETWORK_NOT_FOUND: { http: 404, exit: 4 },
  /**
   * `heddle node forget NAME --force` does not work on a live node. It frees the addresses at once, and the node's
   * containers still use them.
   * Fix: Stop the node with `heddle down`, or exclude it with `heddle node revoke NAME`. Try again when `heddle
   * node ls` shows that it is not alive, which takes 10 s after its last contact.
   *
   * Without `--force`, the command asks, and then forgets a live node too, unless that is ephemeral. The blocks then stay reserved until the node lease ends.
   */
  IPAM_NODE_ALIVE: { http: 409 },
  /**
   * The address plan has no node of that name. The node never joined, or it was already reclaimed.
   * Fix: List the nodes with `heddle node ls`.
   */
  IPAM_NODE_NOT_FOUND: { http: 404, exit: 4 },
  /**
   * The container interface already has another address in the network. An interface has one address per family
   * and network.
   * Fix: Release the other address first.
   */
  IPAM_OWNER_HAS_ADDRESS: {},
  /**
   * Every address of the pool is in use or lies in a block of another node. The message contains the pool, its
   * size and its use.
   * Fix: Stop containers, or add a pool with `heddle network update NAME --pool CIDR`. Released addresses are free
   * again after 30 s.
   */
  IPAM_POOL_EXHAUSTED: { http: 409 },
  /**
   * A record in the store or in the node's journal cannot be read. The details contain its key.
   * Fix: Restore the store or the journal from a backup.
   */
  IPAM_RECORD_INVALID: {},
  /**
   * A recovery is running, and the servers collect the address plan from the nodes. Until it ends, no node joins,
   * no block is allocated and nothing is reclaimed. Agents report their addresses by themselves and continue
   * disconnected.
   * Fix: Check `heddle recover status`, then run `heddle recover finish`.
   */
  IPAM_RECOVERING: { http: 503 },
  /**
   * Two nodes hold the same address, or a node reports a pool or a lease that has been replaced, so the recovery
   * cannot finish. The message names the nodes.
   * Fix: Decide which containers are right and stop the others. Then run `heddle recover finish --gone NODE` for
   * the node that you stopped.
   */
  IPAM_RECOVERY_CONFLICT: { http: 409 },
  /**
   * This step of a recovery is not possible now. No recovery is running, or some nodes have not reported their
   * addresses yet. Servers also refuse a node with this code if its containers have addresses from another store,
   * and a tenant's machine that knows a later state of their store.
   * Fix: Wait for the reports. If no container of a missing node runs, confirm that with `heddle recover finish
   * --gone NODE`. For a refused node, restore the lost store or run `heddle recover begin`; `heddle recover cancel
   * --gone NODE` admits the node and disconnects its containers.
   */
  IPAM_RECOVERY_STATE: { http: 409 },
  /**
   * The request contradicts itself or the network: it has two addresses of one family, a family without a pool, or
   * an empty container ID.
   * Fix: Correct the request.
   */
  IPAM_REQUEST_INVALID: {},
  /**
   * The node lease has ended: the node was forgotten or reclaimed, or joined again without its journal. The agent
   * releases the old addresses and joins again by itself.
   * Fix: If the error repeats, two machines use the same node name. Rename one of them.
   */
  IPAM_STALE_EPOCH: {},
  /**
   * The node has no free address and reaches no server, or its journal cannot be written.
   * Fix: Check the servers and the disk of the agent's data directory.
   */
  IPAM_UNAVAILABLE: {},
} as const;
