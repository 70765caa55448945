/** Decides whether a Service of the type LoadBalancer is Heddle's, and which addresses to claim for it. Pure. */
import { familyOf, type Ip, isIp, parseIp, rangeContains } from "../../../../base/addr/index.ts";
import type { PublicAddressBook, PublicWish } from "../../../../registry/index.ts";
import {
  annotationPrefix,
  ingressAddresses,
  type KubernetesService,
  type LoadBalancer,
} from "../../client/objects/service.ts";
import { quoted } from "../../services/catalog-entries.ts";

const wishAnnotation = `${annotationPrefix}load-balancer-ips`;

export type PublicFacts = Pick<ReturnType<PublicAddressBook["facts"]>, "ranges" | "records" | "ofOwner">;
export type BalancedService = KubernetesService & { readonly loadBalancer: LoadBalancer };

export interface ClaimPlan {
  readonly wish: PublicWish;
  /** Why the requested addresses are invalid. The Service then keeps what it has, and gets nothing new. */
  readonly mistake?: string;
}

/** A Service without a class belongs to another controller if that one has written its status. */
export function isOurs(
  service: KubernetesService,
  owner: string,
  facts: PublicFacts,
  isDefault: boolean,
): service is BalancedService {
  const { loadBalancer } = service;
  if (!loadBalancer) return false;
  if (loadBalancer.hasClass) return true;
  const isKnown = (ip: Ip) => isInRange(ip, facts) || facts.records.get(ip)?.owner === owner;
  const isForeign = loadBalancer.ingress.some((entry) => !isIp(entry) || !isKnown(parseIp(entry)));
  return isDefault && facts.ranges.length > 0 && !isForeign;
}

/** Lower numbers claim first, so that a waiting Service never takes an address that another one has or asks for. */
export function claimOrder(service: BalancedService): number {
  if (service.loadBalancer.ingress.length > 0) return 0;
  return requestOf(service).text === "" ? 2 : 1;
}

export function planClaim(service: BalancedService, owner: string, facts: PublicFacts): ClaimPlan {
  const { loadBalancer } = service;
  const held = facts.ofOwner(owner);
  // After the store was lost, or after a migration from another controller, only the status knows the address.
  const adopted = ingressAddresses(loadBalancer).filter(
    (ip) => isFree(ip, facts) && !held.some((each) => familyOf(each) === familyOf(ip)),
  );
  const { field, text } = requestOf(service);
  const parts = text === "" ? [] : text.split(",").map((part) => part.trim());
  const why = whyInvalid(parts, service);
  if (why !== undefined) {
    const kept = [...held, ...adopted].map(familyOf);
    const families = service.families.filter((family) => kept.includes(family));
    return { wish: { families, wished: adopted }, mistake: `${field}: ${why}` };
  }
  const requested = parts.map(parseIp);
  const possible = [...facts.ranges.map(({ first }) => first), ...requested].map(familyOf);
  const offered = service.families.filter((family) => possible.includes(family));
  const families = loadBalancer.isSecondFamilyOptional && offered.length > 0 ? offered : service.families;
  // The first address of a family counts.
  return { wish: { families, wished: [...requested, ...adopted] } };
}

function requestOf({ annotations, loadBalancer }: BalancedService) {
  const text = annotations[wishAnnotation]?.trim();
  return text
    ? { field: wishAnnotation, text }
    : { field: "spec.loadBalancerIP", text: loadBalancer.requestedIp };
}

function whyInvalid(parts: readonly string[], { families }: KubernetesService): string | undefined {
  const wrong = parts.find((part) => !isIp(part));
  if (wrong !== undefined)
    return `${quoted(wrong)} is no IP address; write one per family, separated by a comma`;
  const requested = parts.map((part) => familyOf(parseIp(part)));
  if (new Set(requested).size < requested.length) return "it has two addresses of one family; remove one";
  const missing = requested.find((family) => !families.includes(family));
  return missing && `the Service has no IPv${missing}; remove that address, or change spec.ipFamilyPolicy`;
}

function isInRange(ip: Ip, { ranges }: PublicFacts): boolean {
  return ranges.some((range) => rangeContains(range, ip));
}

function isFree(ip: Ip, facts: PublicFacts): boolean {
  const record = facts.records.get(ip);
  return isInRange(ip, facts) && (!record || record.releasedAtMs !== undefined);
}
