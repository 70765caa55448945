/** The declarations of service addresses and public addresses. */

import { askOperator, type ProblemDeclarations } from "../../base/problems/index.ts";
import { fabricSettings } from "../../base/tenancy/index.ts";

export const declared = {
  keys: {
    "a service address": ["service-addresses/names/"],
    "a public address": ["service-addresses/public/"],
    [fabricSettings]: ["service-addresses/ranges"],
  },
  tables: {
    services: { family: "inet", name: "heddle_services", holds: "a service address" },
  } as const,
  problems: {
    /** The node does not balance some service addresses, or leaves out instances. */
    "service-addresses-failing": {
      forOwner: {
        summary: (names) => `the address of service ${names} does not lead to all of its instances`,
        fix: `run the instances in containers of the tenant's networks; if they do, ${askOperator}`,
      },
    },
    /** A public address is not announced or is in conflict, or a service gets none. */
    "public-address-failing": { forOwner: {} },
  } satisfies ProblemDeclarations,
};
