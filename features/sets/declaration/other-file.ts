/**
 * Tells another file with the same `set` from a new version of the set's own file. Pure.
 *
 * Only the content decides. The path, the host and the token all change between the runs of one pipeline, and two teams
 * may share them.
 */
import { defaultPolicyNetwork } from "../../../policy/index.ts";
import type { SetMember } from "./member.ts";

/** The fields of all kinds that show what a member is for. */
interface Spec {
  readonly pools?: readonly { readonly cidr: string }[];
  readonly network?: string;
  readonly address?: string;
  readonly service?: { readonly service: string };
  readonly metadata?: { readonly namespace: string };
  readonly spec?: { readonly podSelector?: object };
}

/** Returns why `declared` is no edit of `stored`; undefined if it is one. A file without members removes its set. */
export function whyOtherFile(
  stored: readonly SetMember[],
  declared: readonly SetMember[],
): string | undefined {
  if (declared.length === 0) return undefined;
  const before = networksOf(stored);
  const after = networksOf(declared);
  if (before.size > 0 && after.size > 0)
    return [...before].some((each) => after.has(each)) ? undefined : "this file has none of its networks";
  const idOf = ({ section, name }: SetMember) => `${section}/${name}`;
  const ids = new Set(declared.map(idOf));
  if (stored.some((member) => ids.has(idOf(member)))) return undefined;
  const purposes = new Set(declared.map(purposeOf));
  const isRenamed = stored.every((member) => purposes.has(purposeOf(member)));
  return isRenamed ? undefined : "this file has none of its members";
}

/** Returns names and pools, so that a network may change either. Every team may use the default network. */
function networksOf(members: readonly SetMember[]): ReadonlySet<string> {
  const all = members.flatMap(({ section, name, spec }) => {
    const { pools = [], network, metadata } = spec as Spec;
    if (section === "networks") return [name, ...pools.map(({ cidr }) => cidr)];
    return network ?? metadata?.namespace ?? [];
  });
  return new Set(all.filter((name) => name !== defaultPolicyNetwork));
}

/** Returns what stays the same when a member is renamed. */
function purposeOf({ section, name, spec: content }: SetMember): string {
  const { address, service, network, metadata, spec } = content as Spec;
  const folder = section === "keys" ? name.slice(0, name.indexOf("/") + 1) : undefined;
  return JSON.stringify([
    section,
    folder,
    address,
    service?.service,
    network,
    metadata?.namespace,
    spec?.podSelector,
  ]);
}
