/** The names that the care for tracked flows uses on a host. */
export const declared = {
  tables: {
    ended: {
      family: "inet",
      name: "heddle_ended",
      holds: "a network, with its pools and its rules in the kernel",
      refuses: true,
    },
    crowded: {
      family: "inet",
      name: "heddle_conntrack",
      holds: "an entry of a node's conntrack table",
      refuses: true,
    },
  },
} as const;
