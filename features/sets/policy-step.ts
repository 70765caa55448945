/**
 * The step of an apply or a restoration that changes what policies mean: all policies that are written or removed, and the
 * labels of networks. Nodes receive it as a whole.
 */
import { isDeepStrictEqual } from "node:util";
import type { KubernetesPolicy, Labels } from "../../policy/index.ts";
import type { StoredPolicies } from "../policy/server/stored-policies.ts";
import type { SetChange } from "./declaration/member.ts";

type Network = { readonly labels?: Labels };

export function isPolicyChange({ member }: SetChange): boolean {
  return member.section === "policies";
}

function isNetworkChange({ member }: SetChange): boolean {
  return member.section === "networks";
}

/** Tenants and networks are written before the members that refer to them. */
export function isWrittenFirst(change: SetChange): boolean {
  return isNetworkChange(change) || change.member.section === "tenants";
}

export function isRelabelling(change: SetChange): boolean {
  const { member, before, action } = change;
  return (
    isNetworkChange(change) &&
    action === "change" &&
    !isDeepStrictEqual(labelsOf(before), labelsOf(member.spec))
  );
}

/** Creates or changes a member that is no policy. A network keeps its labels until `writePolicies`. */
export async function putMember(change: SetChange): Promise<void> {
  const { kind, member, before, action } = change;
  if (action === "change")
    await kind.put(
      isRelabelling(change) ? { ...member.spec, labels: labelsOf(before) } : member.spec,
      before,
    );
  if (action === "create" || action === "replace") await kind.put(member.spec, undefined);
}

/**
 * The networks of the policies must exist.
 * @param equal policies that seemed to need no change. They are written too if another one is, because the comparison
 * may have met a large change of policies halfway, and a part of either would be a state that nobody has described.
 * @throws the errors of `changePolicies`
 */
export async function writePolicies(
  backend: Pick<StoredPolicies, "changePolicies">,
  changes: readonly SetChange[],
  equal: readonly SetChange["member"][] = [],
): Promise<void> {
  const policies = changes.filter(isPolicyChange);
  const put = policies.filter(({ action }) => action === "create" || action === "change");
  const remove = policies.filter(({ action }) => action === "remove");
  const relabelled = changes.filter(isRelabelling);
  if (put.length + remove.length + relabelled.length === 0) return;
  await backend.changePolicies({
    put: [...put.map(({ member }) => member), ...(policies.length > 0 ? equal : [])].map(
      ({ spec }) => spec as KubernetesPolicy,
    ),
    remove: remove.map(({ before }) => before as KubernetesPolicy),
    labels: new Map(relabelled.map(({ member }) => [member.name, labelsOf(member.spec)])),
  });
}

function labelsOf(network: Network | undefined): Labels {
  return network?.labels ?? {};
}
