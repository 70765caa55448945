/** The declarations of service addresses and public addresses. */

import { type Fault, prefixed } from "../../base/errors/index.ts";
import type { Flags, Maybe, Named, ProblemDeclarations } from "../../base/problems/index.ts";
import { askOperator, byKind, ofFault } from "../../base/problems/index.ts";
import { fabricSettings } from "../../base/tenancy/index.ts";
import { shownName, someOf } from "../../base/text/index.ts";

/** Without an address, the owner was refused one. */
export type AddressFault = Fault & Named<"owner"> & Maybe<"address"> & Flags<"isAnnounced">;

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
      words: byKind({
        kernel: ofFault(),
        shared: ({ use, pool }: Named<"use" | "pool">) => ({
          summary: `this host uses ${use}, so it does not balance ${pool}`,
          fix: "start the servers with a free --service-range",
        }),
        leftOut: ({ leftOut }: { leftOut: readonly Named<"service" | "node">[] }) => ({
          summary: `this node leaves out instances at private host addresses that it cannot reach: ${someOf(leftOut.map(({ service, node }) => `service ${service} on ${node}`))}`,
          fix: "run them in containers of the fabric",
        }),
      }),
    },
    /** A public address is not announced or is in conflict, or a service gets none. */
    "public-address-failing": {
      forOwner: {},
      words: byKind({
        first: ({ first, total }: { first: AddressFault; total: number }) =>
          ofFault(
            total > 1 ? `first of ${total} problems: ` : "",
            "see `heddle service ls`",
          )(addressFault(first)),
        ownRefused: ({ service }: Named<"service">) => ({
          summary: `service ${shownName(service)} is refused a public address`,
          fix: "check the quota below, and whether the service asks for a fixed address; otherwise ask the operator",
        }),
        ownSilent: (facts: Named<"service" | "address"> & Flags<"isAnnounced">) => ({
          summary: `the public address ${facts.address} of service ${shownName(facts.service)} is ${facts.isAnnounced ? "in conflict with another host" : "not announced"}`,
          fix: facts.isAnnounced ? askOperator : `start a healthy instance; if there is one, ${askOperator}`,
        }),
      }),
    },
  } satisfies ProblemDeclarations,
};

export function addressFault({ address, owner, isAnnounced, ...fault }: AddressFault): Fault {
  if (address === undefined) return prefixed(`${shownName(owner)} is refused an address: `, fault);
  return prefixed(
    `${address} of ${shownName(owner)} ${isAnnounced ? "is in conflict" : "is not announced"}: `,
    fault,
  );
}
