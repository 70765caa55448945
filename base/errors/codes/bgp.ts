/** BGP peers, and BIRD, which speaks BGP for Heddle. */
export const bgpCodes = {
  /**
   * This node has a BGP peer, but BIRD is not installed. Everything except BGP works without it.
   * Fix: On Debian and Ubuntu run `apt install bird2`; the agent finds it within 30 s. The package's own service
   * is not needed.
   */
  BGP_BIRD_MISSING: {},
  /**
   * BIRD refused a command of the agent, which repeats it.
   * Fix: Read the reason in `bird.log` in the agent's run directory.
   */
  BGP_BIRD_REFUSED: {},
  /**
   * BIRD did not start, and the agent tries again.
   * Fix: Read the message and `bird.log` in the agent's run directory. Another process may use the directory's
   * `bird.ctl`.
   */
  BGP_BIRD_START: {},
  /**
   * BIRD does not answer on its control socket, `bird.ctl` in the agent's run directory.
   * Fix: If it hangs, end the process in `bird.pid`; the agent starts another one.
   */
  BGP_BIRD_UNREACHABLE: {},
  /**
   * BIRD does not accept the configuration that the agent wrote for it, so the previous one stays in use.
   * Fix: Check that `bird --version` is 2.0.12 or later, and report the message otherwise.
   */
  BGP_CONFIGURATION_INVALID: {},
  /**
   * The fabric has the maximum number of BGP peers (`peersMax`).
   * Fix: Remove a peer; `heddle bgp peer ls` lists them. One peer can serve many nodes.
   */
  BGP_LIMIT: { http: 429 },
  /**
   * Another BGP peer has this name, or the same address on some of the same nodes.
   * Fix: Remove it with `heddle bgp peer rm NAME`, or select different nodes with `--node` or `--zone`.
   */
  BGP_PEER_EXISTS: { http: 409 },
  /**
   * The definition of a BGP peer is invalid.
   * Fix: Correct the part that the message names. docs/guides/bgp.md describes the options.
   */
  BGP_PEER_INVALID: { http: 400 },
  /**
   * No BGP peer has that name.
   * Fix: List the peers with `heddle bgp peer ls`.
   */
  BGP_PEER_NOT_FOUND: { http: 404 },
} as const;
