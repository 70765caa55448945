/** The names that WireGuard peers use on a host. */
export const declared = {
  tables: {
    router: { family: "inet", name: "heddle_peers", holds: "a peer" },
  },
} as const;
