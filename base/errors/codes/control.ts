/** Connections between agents and servers, join tokens, certificates and links between datacenters. */
export const controlCodes = {
  /**
   * The certificate authority in the store is missing or cannot be read, although nodes hold certificates from it.
   * Running servers keep their current certificate for at most a day. Servers that start now accept no agents.
   * Fix: Restore the store from a backup, which contains the authority. Without a backup, `heddle ca reset
   * --force` creates a new authority (docs/operations/certificates.md).
   */
  CONTROL_AUTHORITY_LOST: {},
  /**
   * The control client or server is closed or stopping.
   * Fix: None is needed: agents connect to another server by themselves.
   */
  CONTROL_CLOSED: {},
  /**
   * A certificate, or the lack of one, does not allow the request. The message names the cause.
   * Fix: The fix depends on the cause:
   *
   * - The certificate belongs to another node or another fabric, or cannot be read: check the agent's data
   *   directory and `--server`.
   * - The node was revoked, its key is unknown, or its certificate expired more than `returnWithinMs` ago: run
   *   `heddle token create --node NAME` and start the agent with `--join-token`.
   * - The agent does not know the servers' authority: the store is new, or older than the last rotation or reset
   *   of the authority. See docs/operations/recovery.md.
   */
  CONTROL_IDENTITY_REFUSED: {},
  /**
   * The control server would listen without encryption on an address that other machines can reach.
   * Fix: Use a loopback address or a Unix socket. On a network that you trust, add `--insecure`.
   */
  CONTROL_INSECURE: {},
  /**
   * A server had an unexpected failure.
   * Fix: Report it with the cause from the server's log.
   */
  CONTROL_INTERNAL: {},
  /**
   * An agent sent an invalid description of its node: a name that is not a host name, an ID that is not a UUID, or
   * an invalid address.
   * Fix: Correct the agent's configuration.
   */
  CONTROL_INVALID_NODE: {},
  /**
   * A limit of the control protocol is reached, such as the number of agents per server, views or calls, or the
   * size of a message. The message and `details.limit` name it.
   * Fix: Send less at a time, add a server, or raise the key of `limits:` that the message names.
   */
  CONTROL_LIMIT: { http: 429 },
  /**
   * A link of this name exists.
   * Fix: Choose another name, or remove the link with `heddle link rm`.
   */
  CONTROL_LINK_EXISTS: { http: 409 },
  /**
   * The name of a link is not a DNS label, is reserved or is that of this datacenter; a server is not `HOST:PORT`;
   * or an export is not a service name.
   * Fix: Correct the value that the message names.
   */
  CONTROL_LINK_INVALID: { http: 400, exit: 2 },
  /**
   * There is no such link, admitted datacenter or export.
   * Fix: List them with `heddle link ls`, `link ls --admitted` and `export ls`.
   */
  CONTROL_LINK_NOT_FOUND: { http: 404, exit: 4 },
  /**
   * The other datacenter refuses the token or has revoked the link, or a request with `dc` needs more than
   * exported services.
   * Fix: For a refused link, run `heddle token create --datacenter NAME` there and add the link again. Send a
   * refused request to that datacenter directly.
   */
  CONTROL_LINK_REFUSED: { http: 403 },
  /**
   * No server of the other datacenter responded to `heddle link add`.
   * Fix: Check its `--grpc` address and the firewall. It must run a release with links, without `--insecure`.
   */
  CONTROL_LINK_UNREACHABLE: { http: 502 },
  /**
   * The control server cannot listen: the address is in use, or another file has the path of the socket.
   * Fix: Choose another address, or stop the program that uses it.
   */
  CONTROL_LISTEN_FAILED: {},
  /**
   * A live node with another ID has this name, or another machine runs as this node because it has a copy of this
   * node's data directory. Or a new machine asks for the name of an ephemeral node that may be alive. The message says which.
   * Fix: For two nodes of one name, rename one. If the other node is gone for good, wait until it counts as dead
   * (10 s by default; on etcd, a leader election restarts this time); the agent retries by itself. For a copy,
   * empty its data directory and join it with a new token.
   */
  CONTROL_NODE_NAME_TAKEN: {},
  /**
   * A server cannot pass a question of `heddle trace` to the agent of a node. The message says why: the node has
   * no connected agent, or a tenant's machine has asked that of another owner.
   * Fix: Start that agent, or ask from another node.
   */
  CONTROL_NODE_UNREACHED: {},
  /**
   * The node has no valid certificate, and no token to get one.
   * Fix: Create a token on a server's host with `heddle token create`, and start the agent with `--join-token`.
   * For a node that the fabric already knows, add `--node NAME`.
   */
  CONTROL_NO_IDENTITY: {},
  /**
   * The other side broke the control protocol or uses another version of it.
   * Fix: Install the same release on agents and servers.
   */
  CONTROL_PROTOCOL: {},
  /**
   * A newer connection of the same node replaced this one.
   * Fix: None is needed, unless two agents use the same data directory. In that case stop one of them.
   */
  CONTROL_REPLACED: {},
  /**
   * A certificate request is damaged or is not signed with its own key.
   * Fix: Install the same release on agent and server.
   */
  CONTROL_REQUEST_INVALID: {},
  /**
   * An ephemeral node cannot join again with its token, because an operator has revoked it or another machine has taken
   * its name.
   * Fix: Discard the machine. To keep a revoked one, join it with a new token. To keep a replaced one, start its agent with
   * another `--node` and `--join-token`.
   */
  CONTROL_RETURN_REFUSED: {},
  /**
   * A rotation of the authority is already running, or another server changed the authority at the same moment.
   * Fix: Wait: the rotation ends by itself within two days. `heddle ca status` shows the progress.
   */
  CONTROL_ROTATION_UNDER_WAY: { http: 409 },
  /**
   * A node tried to return an address block that another node holds, or that it held under an earlier node lease.
   * The block stays with its holder.
   * Fix: None is needed: the block is freed when its own lease ends.
   */
  CONTROL_STALE_EPOCH: {},
  /**
   * A server or an agent did not answer in time, although the connection was open. The agent reconnects by itself.
   * Fix: Send the request again.
   */
  CONTROL_TIMEOUT: {},
  /**
   * The text is not a join token, or the options for a new token are not valid.
   * Fix: Copy the whole text that `heddle token create` printed, or correct the options.
   */
  CONTROL_TOKEN_INVALID: { http: 400 },
  /**
   * No join token has this ID.
   * Fix: List the valid tokens with `heddle token ls`.
   */
  CONTROL_TOKEN_NOT_FOUND: { http: 404 },
  /**
   * The join token is used up, deleted, expired or for another node, or the fabric already has a node of this
   * name. Or a Kubernetes cluster does not confirm the token of the agent's pod.
   * Fix: Create another token. For a name that the fabric knows, use `heddle token create --node NAME`. For a pod's token,
   * follow the message.
   */
  CONTROL_TOKEN_REFUSED: {},
  /**
   * No server can be reached, or the connection ended during a request. The agent tries its servers again by
   * itself and answers from its last data until then.
   * Fix: If it persists, check `heddle agent --server` and the servers.
   */
  CONTROL_UNAVAILABLE: { exit: 3 },
  /**
   * A client requested a view that servers do not have, such as keys outside of `skydns/`.
   * Fix: Install the same release on agents and servers.
   */
  CONTROL_VIEW_UNKNOWN: {},
} as const;
