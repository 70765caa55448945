/** The names that service addresses use on a host. */
export const declared = {
  tables: {
    services: { family: "inet", name: "heddle_services", holds: "a service address" },
  },
} as const;
