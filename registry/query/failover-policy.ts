/**
 * The failover of a plain service name, from the metadata `heddle-failover`: targets in order, separated by commas.
 *
 *   nearest        all linked datacenters, nearest first
 *   nearest:2      the nearest two
 *   dc2            the same service in dc2
 *   standby@dc2    another service, also in this datacenter
 *   v2.web@dc2     only instances with a tag, as in DNS
 */
export const failoverMeta = "heddle-failover";

export interface FailoverTarget {
  readonly datacenter: string;
  /** Default: the requested service. */
  readonly service?: string;
  /** Default: the requested tag. */
  readonly tag?: string;
}

const nearestForm = /^nearest(?::([1-9]\d{0,2}))?$/;
const targetForm = /^(?:(?:([^@\s]+)\.)?([^@\s.]+)@)?([\w-]+)$/;

/** Instances may disagree during a rollout. The last value in alphabetical order applies, so that all nodes agree. */
export function failoverPolicyOf(
  instances: readonly { readonly meta?: Readonly<Record<string, string>> }[],
): string | undefined {
  let policy = "";
  for (const { meta } of instances) {
    const text = meta?.[failoverMeta];
    if (text !== undefined && text > policy) policy = text;
  }
  return policy === "" ? undefined : policy;
}

/** Returns the policy with another name for each service that it names. */
export function withFailoverServices(policy: string, rename: (service: string) => string): string {
  return policy.replace(/[^@\s.,]+(@?)/g, (word, at) => (at ? `${rename(word.slice(0, -1))}@` : word));
}

/**
 * Returns the targets, and the entries that are skipped because they are malformed or name an unknown datacenter.
 * @param linked nearest first
 */
export function failoverTargets(
  policy: string,
  own: string,
  linked: readonly string[],
): { readonly targets: readonly FailoverTarget[]; readonly skipped: readonly string[] } {
  const targets: FailoverTarget[] = [];
  const skipped: string[] = [];
  for (const entry of policy.split(",").map((each) => each.trim().toLowerCase())) {
    const [nearest, count = linked.length] = nearestForm.exec(entry) ?? [];
    const [, tag, service, datacenter = ""] = targetForm.exec(entry) ?? [];
    if (nearest) targets.push(...linked.slice(0, Number(count)).map((name) => ({ datacenter: name })));
    else if (datacenter !== own && !linked.includes(datacenter)) skipped.push(entry);
    else targets.push({ datacenter, ...(service && { service }), ...(tag && { tag }) });
  }
  return { targets, skipped };
}
