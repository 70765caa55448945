/** The names that network policies use on a host. */
export const declared = {
  tables: {
    packets: { family: "inet", name: "heddle_policy", holds: "a network policy", refuses: true },
    frames: { family: "bridge", name: "heddle_policy", holds: "a network policy", refuses: true },
  },
} as const;
