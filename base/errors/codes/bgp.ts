/** Codes of `bgp`. */
export const bgpCodes = {
  BGP_BIRD_MISSING: "BIRD, which speaks BGP for Heddle, is not installed.",
  BGP_BIRD_REFUSED: "BIRD refused a command.",
  BGP_BIRD_START: "BIRD did not start.",
  BGP_BIRD_UNREACHABLE: "BIRD does not answer on its control socket.",
  BGP_CONFIGURATION_INVALID: "BIRD does not accept the configuration.",
  BGP_LIMIT: "A named limit of BGP was reached.",
  BGP_PEER_EXISTS: "There is already a BGP peer with this name, or with this address on the same nodes.",
  BGP_PEER_INVALID: "The definition of a BGP peer is invalid.",
  BGP_PEER_NOT_FOUND: "There is no BGP peer of that name.",
} as const;
