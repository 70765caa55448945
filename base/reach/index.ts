/**
 * Says whether the containers of one network may open connections to those of another, or to the outside. Pure.
 *
 * | from     | its own | open | isolated | internal | shared | outside |
 * |----------|---------|------|----------|----------|--------|---------|
 * | open     | yes     | yes  |          |          | yes    | yes     |
 * | isolated | yes     |      |          |          | yes    | yes     |
 * | shared   | yes     |      |          |          |        | yes     |
 * | internal | yes     |      |          |          |        |         |
 *
 * overlay/nft/isolation.ts enforces this table, and overlay/isolation.test.ts compares the two with real packets. Published
 * ports, denied ranges, the floor of tenants and network policies are further rules.
 */

/** The `--policy` of a network. */
export type Isolation = "isolated" | "open" | "internal" | "shared";

export interface ReachingNetwork {
  readonly name: string;
  readonly policy: Isolation;
}

/** An undefined `to` stands for the addresses outside of all pools. */
export function reaches(from: ReachingNetwork, to: ReachingNetwork | undefined): boolean {
  if (!to) return from.policy !== "internal";
  if (from.name === to.name) return true;
  if (to.policy === "shared") return from.policy === "isolated" || from.policy === "open";
  return from.policy === "open" && to.policy === "open";
}

/**
 * Says whether a tenant's machine, with all its programs and containers, may open connections to a network. Root there can act as any
 * container of the tenant, so this is all that these reach together. overlay/nft/tenant-machines.ts enforces it at the receiver.
 */
export function machineReaches(tenant: string, to: ReachingNetwork & { readonly tenant?: string }): boolean {
  return to.tenant === tenant || reaches({ name: "", policy: "isolated" }, to);
}
