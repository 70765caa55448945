/** The names that the support for Docker uses on a host. */
export const declared = {
  tables: {
    ownDns: {
      family: "inet",
      name: "heddle_own_dns",
      holds: "a network, with its pools and its rules in the kernel",
    },
  },
} as const;
