/**
 * Finds the policies for which the kernel refuses a table, so that the others can be loaded without them. It tries halves of
 * the suspects in a table that never takes effect, so one such policy among a thousand costs about twenty runs of nft.
 */
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import type { NetworkPolicy } from "../../../policy/index.ts";
import type { PolicyChain } from "./policy-chain.ts";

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

export function policyFailure({ key }: PolicyChain, cause: FabricError): FabricError {
  return new FabricError(cause.code, `load policy ${key}: ${cause.summary}`, {
    fix: cause.fix ?? "change or remove that policy",
    cause,
  });
}
