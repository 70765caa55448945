/**
 * Chooses the public addresses of an owner. Pure, so every server makes the same choice from the same records.
 *
 * In each family the owner gets the address that it wishes, or else the one that it has or had. A new address is derived
 * from the owner's name, so that a fabric whose store was lost mostly gives the same addresses again. Clients and DNS may
 * still know a released address, so it is used again only when no other is left, the oldest first. Another tenant gets it only
 * after its holding time (holds.ts).
 */
import { createHash } from "node:crypto";
import {
  type Family,
  familyOf,
  type Ip,
  type IpRange,
  ipAdd,
  printIpRange,
  rangeContains,
  rangeSize,
} from "../../base/addr/index.ts";
import type { Fault } from "../../base/errors/index.ts";
import { shellWord, shownName } from "../../base/text/index.ts";
import type { PublicFacts } from "./public-facts.ts";
import type { PublicRecord } from "./public-record.ts";

/** Maximum number of public addresses of a fabric, in both families together. */
export const publicAddressesMax = 512;

export interface PublicWish {
  /** The owner gets one address in each. */
  readonly families: readonly Family[];
  /** At most one per family. An owner that cannot have its wished address gets no other. */
  readonly wished?: readonly Ip[];
}

export interface Holds {
  /** The owner's tenant, as in `PublicRecord`. */
  readonly tenant: string | undefined;
  /** The released addresses that stay with their tenants. */
  readonly reserved: ReadonlySet<Ip>;
}

export interface ClaimPlan {
  readonly addresses: readonly Ip[];
  /** Undefined deletes the record. */
  readonly writes: ReadonlyMap<Ip, PublicRecord | undefined>;
  /** Why a family lacks its address: `<cause>; <what to do>`. */
  readonly refusal: Fault | undefined;
}

type Choice = { readonly ip: Ip } | { readonly refusal: Fault };

export function planClaim(
  owner: string,
  wish: PublicWish,
  facts: PublicFacts,
  nowMs: number,
  holds: Holds,
): ClaimPlan {
  const records = new Map(facts.records);
  const current = { ...facts, ...holds, records };
  const held = [...records.keys()].filter((ip) => isHeldBy(records.get(ip), owner));
  const addresses: Ip[] = [];
  let refusal: Fault | undefined;
  for (const family of new Set(wish.families)) {
    const wished = wish.wished?.find((ip) => familyOf(ip) === family);
    const choice = wished ? chooseWished(owner, wished, current) : choose(owner, family, current);
    if ("refusal" in choice) refusal ??= choice.refusal;
    // A mistake in a new wish must not take away the address that clients use.
    const ip =
      "ip" in choice ? choice.ip : held.find((each) => familyOf(each) === family && isUsable(each, facts));
    if (ip === undefined) continue;
    addresses.push(ip);
    if (!held.includes(ip)) records.set(ip, { owner });
  }
  for (const ip of held)
    if (!addresses.includes(ip))
      records.set(ip, { owner, releasedAtMs: nowMs, ...(holds.tenant && { tenant: holds.tenant }) });
  const isReserved = (ip: Ip) => Number(holds.reserved.has(ip) || held.includes(ip));
  const forgettable = released(records).toSorted((a, b) => isReserved(a) - isReserved(b));
  for (const ip of forgettable.slice(0, Math.max(0, records.size - publicAddressesMax))) records.delete(ip);
  const touched = [...new Set([...facts.records.keys(), ...records.keys()])];
  const changed = touched.filter((ip) => records.get(ip) !== facts.records.get(ip));
  return { addresses, refusal, writes: new Map(changed.map((ip) => [ip, records.get(ip)])) };
}

/** Returns the addresses if the owner's own are exactly those that `planClaim` would choose. It reads no other record. */
export function grantedAlready(
  wish: PublicWish,
  held: readonly Ip[],
  facts: PublicFacts,
): readonly Ip[] | undefined {
  const addresses = [...new Set(wish.families)].map((family) => {
    const isOfFamily = (ip: Ip) => familyOf(ip) === family;
    return wish.wished?.find(isOfFamily) ?? held.find(isOfFamily);
  });
  const isKept = (ip: Ip | undefined): ip is Ip =>
    ip !== undefined && held.includes(ip) && isUsable(ip, facts);
  return addresses.length === held.length && addresses.every(isKept) ? addresses : undefined;
}

function chooseWished(owner: string, ip: Ip, facts: PublicFacts & Holds): Choice {
  const record = facts.records.get(ip);
  const node = facts.nodes.get(ip);
  if (node !== undefined)
    return { refusal: { summary: `${ip} is the address of node ${node}`, fix: "choose another one" } };
  if (!isUsable(ip, facts))
    return {
      refusal: {
        summary: `${ip} is in no public range`,
        fix: "choose another one, or add it to --public-range",
      },
    };
  if (isHeldBy(record, owner)) return { ip };
  if (record && record.releasedAtMs === undefined) {
    // A refusal of a tenant's service names no service of another owner.
    const other = facts.tenant ? "another service" : shownName(record.owner);
    return { refusal: { summary: `${ip} belongs to ${other}`, fix: "choose another one" } };
  }
  if (isReservedFrom(owner, ip, facts)) return reservation(ip);
  return limitOf(facts) ?? { ip };
}

function choose(owner: string, family: Family, facts: PublicFacts & Holds): Choice {
  const { records } = facts;
  const fits = (ip: Ip) => familyOf(ip) === family && isUsable(ip, facts);
  const held = [...records.keys()].find((ip) => isHeldBy(records.get(ip), owner) && fits(ip));
  if (held) return { ip: held };
  const ranges = facts.ranges.filter(({ first }) => familyOf(first) === family);
  if (ranges.length === 0)
    return {
      refusal: {
        summary: `there is no public IPv${family} range`,
        fix: "start the servers with --public-range",
      },
    };
  const former = released(records).filter(fits);
  const free = former.filter((each) => !isReservedFrom(owner, each, facts));
  const ip =
    free.findLast((each) => records.get(each)?.owner === owner) ?? unused(owner, ranges, facts) ?? free[0];
  if (ip) return limitOf(facts) ?? { ip };
  if (former[0]) return reservation(former[0]);
  const names = ranges.map(printIpRange).join(", ");
  return {
    refusal: { summary: `the public range ${names} is exhausted`, fix: "add a range to --public-range" },
  };
}

function isReservedFrom(owner: string, ip: Ip, { records, reserved, tenant }: PublicFacts & Holds): boolean {
  const record = records.get(ip);
  // A tenant can adopt a service of the operator.
  if (record?.tenant === undefined && record?.owner === owner) return false;
  return reserved.has(ip) && record?.tenant !== tenant;
}

function reservation(ip: Ip): Choice {
  return {
    refusal: {
      summary: `${ip} is reserved for its previous owner for a day, because clients may still use it`,
      fix: `wait, or let the operator run \`heddle service release-address ${shellWord(ip)}\``,
    },
  };
}

/** The search ends after one more attempt than there are records and nodes. */
function unused(owner: string, ranges: readonly IpRange[], { records, nodes }: PublicFacts): Ip | undefined {
  const total = ranges.reduce((sum, range) => sum + rangeSize(range), 0n);
  // Sixteen bits keep the text of an IPv6 address short.
  const start = BigInt(createHash("sha256").update(owner).digest().readUInt16BE());
  for (let tries = 0n; tries < total; tries++) {
    const ip = nth(ranges, (start + tries) % total);
    if (ip && !records.has(ip) && !nodes.has(ip)) return ip;
  }
  return undefined;
}

function nth(ranges: readonly IpRange[], index: bigint): Ip | undefined {
  let rest = index;
  for (const range of ranges) {
    if (rest < rangeSize(range)) return ipAdd(range.first, rest);
    rest -= rangeSize(range);
  }
  return undefined;
}

function limitOf({ records }: PublicFacts): Choice | undefined {
  if (records.size - released(records).length < publicAddressesMax) return undefined;
  return {
    refusal: {
      summary: `the fabric has the maximum of ${publicAddressesMax} public addresses`,
      fix: "remove unused ones",
    },
  };
}

/** The oldest first. */
function released(records: PublicFacts["records"]): readonly Ip[] {
  return [...records]
    .flatMap(([ip, { releasedAtMs }]) => (releasedAtMs === undefined ? [] : [{ ip, releasedAtMs }]))
    .toSorted((a, b) => a.releasedAtMs - b.releasedAtMs || (a.ip < b.ip ? -1 : 1))
    .map(({ ip }) => ip);
}

function isHeldBy(record: PublicRecord | undefined, owner: string): boolean {
  return record?.owner === owner && record.releasedAtMs === undefined;
}

function isUsable(ip: Ip, { ranges, nodes }: PublicFacts): boolean {
  return !nodes.has(ip) && ranges.some((range) => rangeContains(range, ip));
}
