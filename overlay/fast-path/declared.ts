/** The names that the fast path uses on a host. */
export const declared = {
  tables: {
    offers: {
      family: "inet",
      name: "heddle_fast_path",
      holds: "a network, with its pools and its rules in the kernel",
    },
  },
} as const;
