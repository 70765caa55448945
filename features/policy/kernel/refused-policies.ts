/**
 * Finds the policies for which the kernel refuses a table, so that the others can be loaded without them. It tries halves of
 * the suspects in a table that never takes effect, so one such policy among a thousand costs about twenty runs of nft.
 *
 * A refused policy still selects its endpoints, and allows nothing. Its previous version may allow what the user has closed.
 */
import type { Ip } from "../../../base/addr/index.ts";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import type { NetworkPolicy } from "../../../policy/index.ts";
import { type EndpointChain, endpointChain } from "./endpoint-chain.ts";
import { chainsOf, type Verdicts } from "./endpoint-verdicts.ts";
import { hashedChain } from "./filter-chain.ts";
import type { Direction } from "./filter-table.ts";
import type { PolicyChain } from "./policy-chain.ts";

/** Why an address lacks the rules of a policy that selects it. */
export type Failures = ReadonlyMap<Ip, FabricError>;

/** `tryOut` rejects if the kernel refuses these policies. Returns none if the kernel also refuses an empty list. */
export async function findRefused(
  suspects: readonly PolicyChain[],
  tryOut: (policies: readonly PolicyChain[]) => Promise<void>,
): Promise<ReadonlyMap<NetworkPolicy, FabricError>> {
  const refused = new Map<NetworkPolicy, FabricError>();
  const failureOf = (policies: readonly PolicyChain[]) =>
    tryOut(policies).catch((error: unknown) => {
      if (isFabricError(error)) return error;
      throw error;
    });
  const search = async (policies: readonly PolicyChain[]): Promise<void> => {
    const failure = await failureOf(policies);
    const [first, second] = policies;
    if (!failure || !first) return;
    if (!second) {
      refused.set(first.policy, policyFailure(first, failure));
      return;
    }
    await search(policies.slice(0, policies.length >> 1));
    await search(policies.slice(policies.length >> 1));
  };
  if (suspects.length > 0 && !(await failureOf([]))) await search(suspects);
  return refused;
}

/** Returns the verdicts without the rules of the policies that have a failure. */
export function withoutRefused(
  verdicts: Verdicts,
  failureOf: (policy: PolicyChain) => FabricError | undefined,
): { readonly desired: Verdicts; readonly failures: Failures } {
  const causes = new Map<EndpointChain, FabricError | undefined>();
  const causeOf = (chain: EndpointChain) =>
    causes.getOrInsertComputed(chain, () => chain.policies.values().map(failureOf).find(Boolean));
  const loadable = (direction: Direction) => (policy: PolicyChain) =>
    failureOf(policy)
      ? { ...policy, chain: hashedChain("p", [], `${policy.key} ${direction}`), selections: [] }
      : policy;
  const substitutes = new Map<EndpointChain, EndpointChain>();
  const substitute = (chain: EndpointChain | undefined, direction: Direction) =>
    chain && causeOf(chain)
      ? substitutes.getOrInsertComputed(chain, () =>
          endpointChain(chain.policies.map(loadable(direction)), direction),
        )
      : chain;
  const failures = new Map<Ip, FabricError>();
  const all = verdicts.all.map((verdict) => {
    const cause = chainsOf(verdict).map(causeOf).find(Boolean);
    if (!cause) return verdict;
    const { endpoint, egress, ingress } = verdict;
    for (const ip of endpoint.ips) failures.set(ip, cause);
    return { ...verdict, egress: substitute(egress, "egress"), ingress: substitute(ingress, "ingress") };
  });
  return { desired: { ...verdicts, all }, failures };
}

export function policyFailure({ key }: PolicyChain, cause: FabricError): FabricError {
  return new FabricError(cause.code, `load policy ${key}: ${cause.summary}`, {
    fix: cause.fix ?? "change or remove that policy",
    details: { policy: key },
    cause,
  });
}
