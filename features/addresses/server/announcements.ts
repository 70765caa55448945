/** Which nodes announce each public address, according to their reports, and the row `public addresses`. Pure. */
import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import { compareIp, familyOf, type Ip } from "../../../base/addr/index.ts";
import { describeFault, type Fault, faultOfMessage } from "../../../base/errors/index.ts";
import { count } from "../../../base/text/index.ts";
import { type Announced, publicAddressesRow } from "../../../daemon/process/index.ts";
import { serviceOfOwner } from "../../../registry/index.ts";
import { type AddressFault, addressFault } from "../declared.ts";
import type { PublicAddressShape } from "./routes.ts";

export interface AnnouncementFacts {
  /** The owner of each address in use. */
  readonly owners: ReadonlyMap<Ip, string>;
  /** The current reports, by node. */
  readonly reports: ReadonlyMap<string, Announced>;
  /** Returns the nodes with a healthy instance in the address's family, as far as the catalog knows. */
  readonly healthyNodes: (owner: string, address: Ip) => readonly string[];
}

const unknownHolder = {
  summary: "a node without contact to the servers answers for it",
  fix: "see `heddle node ls`",
};

export function listAnnouncements({
  owners,
  reports,
  healthyNodes,
}: AnnouncementFacts): PublicAddressShape[] {
  const announcers = new Map<string, PublicAddressShape["announcers"]>(
    [...owners.keys()].map((ip) => [ip, []]),
  );
  const obstacles = new Map<string, Fault>();
  const conflicts = new Map<string, Fault>();
  const held = new Set([...reports.values()].flatMap(({ lan }) => lan));
  for (const [node, report] of reports) {
    for (const ip of report.lan) announcers.get(ip)?.push({ node, by: ip.includes(":") ? "ndp" : "arp" });
    for (const ip of report.bgp) announcers.get(ip)?.push({ node, by: "bgp" });
    for (const ip of report.standby) if (!obstacles.has(ip)) obstacles.set(ip, unknownHolder);
    for (const { address, reason, fix, isConflict } of report.obstacles) {
      // A standby node also sees a rival in a holder whose heartbeat is late.
      const isRival = isConflict && (report.lan.includes(address) || !held.has(address));
      (isRival ? conflicts : obstacles).set(
        address,
        faultOfMessage({ message: `node ${node} ${reason}`, fix }),
      );
    }
  }
  return [...owners]
    .toSorted(([a], [b]) => compareIp(a, b))
    .map(([address, owner]) => {
      const own = announcers.get(address) ?? [];
      const service = serviceOfOwner(owner);
      const silence = () => obstacles.get(address) ?? withoutOffer(address, healthyNodes(owner, address));
      const problem = conflicts.get(address) ?? (own.length > 0 ? undefined : silence());
      return {
        address,
        owner,
        ...(service !== undefined && { service }),
        announcers: own,
        ...(problem && { problem: describeFault(problem) }),
        ...(problem?.fix && { fix: problem.fix }),
      };
    });
}

function withoutOffer(address: Ip, nodes: readonly string[]): Fault {
  const [node] = nodes;
  return node === undefined
    ? {
        summary: `no node has a healthy IPv${familyOf(address)} instance`,
        fix: "start one, or see why its checks fail",
      }
    : {
        summary: `node ${node} has a healthy instance, but does not offer it`,
        fix: "run `heddle status` there",
      };
}

export interface RowFacts {
  readonly addresses: readonly PublicAddressShape[];
  /** False for a problem that is too young to count, as during a failover. */
  readonly isLasting: (address: string) => boolean;
  /** By owner. */
  readonly refusals: ReadonlyMap<string, Fault>;
  /** Families without a free address. */
  readonly exhausted: readonly number[];
}

export function publicAddressesComponent({
  addresses,
  isLasting,
  refusals,
  exhausted,
}: RowFacts): ComponentStatus {
  const faults: AddressFault[] = [
    ...addresses.flatMap(({ address, owner, announcers, problem: message, fix }) =>
      message && isLasting(address)
        ? { address, owner, isAnnounced: announcers.length > 0, ...faultOfMessage({ message, fix }) }
        : [],
    ),
    ...[...refusals].map(([owner, { summary, fix }]) => ({ owner, summary, fix })),
  ];
  const [first] = faults;
  const announced = addresses.filter(({ announcers }) => announcers.length > 0).length;
  const counts = [
    `${announced} of ${count(addresses.length, "address")} announced`,
    ...exhausted.map((family) => `the IPv${family} range is exhausted`),
  ].join("; ");
  if (first === undefined) return statusRow(publicAddressesRow, [], { ok: counts });
  const facts = { kind: "first", first, total: faults.length } as const;
  const details = { problems: faults.map(addressFault).map(describeFault) };
  return statusRow(publicAddressesRow, [{ code: "public-address-failing", facts }], { details });
}
