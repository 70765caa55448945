/** The names that a move from Consul uses on a host. */
export const declared = {
  tables: {
    redirect: {
      family: "inet",
      name: "heddle_consul",
      holds:
        "the servers, links, BGP peers, routes, ACL policies, login methods, and the settings of the fabric",
    },
  },
} as const;
