/**
 * The outside ranges that the containers of a network never reach. The record holds only the operator's own ranges, so a later
 * release can extend the list of metadata services for existing networks.
 */
import { type Cidr, parseCidr } from "../../base/addr/index.ts";
import { messageOf } from "../../base/errors/index.ts";
import { type OwnedNetwork, tenantOfNetwork } from "../../base/tenancy/index.ts";

/** Denied ranges per network. */
export const deniedRangesMax = 64;

/** The clouds' metadata services, which hand out the credentials of the host. */
export const metadataRanges: readonly Cidr[] = [
  // Most clouds use several addresses of the link-local range.
  "169.254.0.0/16",
  // AWS, Google, Alibaba, Azure's WireServer, Oracle (two), Scaleway, Akamai.
  "fd00:ec2::/32",
  "fd20:ce::254/128",
  "100.100.100.200/32",
  "168.63.129.16/32",
  "192.0.0.192/32",
  "fd00:c1::a9fe:a9fe/128",
  "fd00:42::42/128",
  "fd00:a9fe:a9fe::1/128",
].map((text) => parseCidr(text));

export interface DenialFields {
  /** Sorted, and never empty. */
  readonly deny?: readonly Cidr[];
  /** The containers may reach the metadata services. */
  readonly allowMetadata?: true;
}

export interface DenialChanges {
  /** Ranges to add. */
  readonly deny?: readonly string[];
  readonly removeDeny?: readonly string[];
  readonly allowMetadata?: boolean;
}

type Network = DenialFields & OwnedNetwork & { readonly closedByDefault?: true };

export function deniesMetadata(network: Network): boolean {
  return !network.allowMetadata && (network.closedByDefault || tenantOfNetwork(network) !== undefined);
}

/**
 * Google, Azure and Oracle serve DNS at the address of their metadata. The operator's containers keep that resolver, which
 * Docker and CoreDNS take from the host.
 */
export function deniedRanges(network: Network, metadata = metadataRanges) {
  const own = network.deny ?? [];
  const closed = deniesMetadata(network) ? metadata : [];
  return tenantOfNetwork(network) === undefined
    ? { deny: own, denyExceptDns: closed }
    : { deny: [...own, ...closed], denyExceptDns: [] };
}

/** Returns the fields after the changes. Removing an absent range changes nothing, so a request can be repeated. */
export function changeDenial(
  network: DenialFields,
  changes: DenialChanges,
  fail: (why: string, cause?: unknown) => Error,
): DenialFields {
  const parse = (text: string) => {
    try {
      return parseCidr(text);
    } catch (cause) {
      throw fail(messageOf(cause), cause);
    }
  };
  const added = (changes.deny ?? []).map(parse);
  const removed = (changes.removeDeny ?? []).map(parse);
  const both = added.find((range) => removed.includes(range));
  if (both) throw fail(`range ${both} is both denied and taken back; omit one`);
  const kept = (network.deny ?? []).filter((range) => !removed.includes(range));
  const deny = [...new Set([...kept, ...added])].toSorted();
  if (deny.length > deniedRangesMax)
    throw fail(`a network denies at most ${deniedRangesMax} ranges; combine them into wider ones`);
  const allowMetadata = changes.allowMetadata ?? network.allowMetadata;
  return { ...(deny.length > 0 && { deny }), ...(allowMetadata && { allowMetadata }) };
}
