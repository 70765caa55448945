/** The parts that give out public addresses, and report which nodes announce them. */
import { networkInterfaces } from "node:os";
import { gauge } from "../../../api/index.ts";
import {
  cidrFirst,
  cidrFromIp,
  cidrLast,
  familyOf,
  type Ip,
  type IpRange,
  parseIpWithPrefix,
  printIpRange,
} from "../../../base/addr/index.ts";
import type { TenantScope } from "../../../base/tenancy/index.ts";
import { announcedShape, announcedShare } from "../../../daemon/process/index.ts";
import {
  addressPart,
  chooseServiceRanges,
  listValue,
  type NodeReports,
  nodeReportsPart,
  poolsPart,
  registryPart,
  serverPart,
  serverWatchPart,
  storePart,
} from "../../../daemon/server/index.ts";
import { addressesInUse } from "../../../host/index.ts";
import {
  asksForPublicAddress,
  balancedService,
  PublicAddressBook,
  type RegistryReads,
  serviceOfOwner,
  usableAddresses,
} from "../../../registry/index.ts";
import { listAnnouncements, publicAddressesComponent } from "./announcements.ts";
import { assertPublicRanges } from "./public-ranges.ts";
import { ServiceClaims } from "./service-claims.ts";

/** An address is reported after this time without an announcer. A failover and the nodes' reports take less. */
const unannouncedGraceMs = 6000;

export const publicAddressesPart = serverPart({
  name: "public addresses",
  needs: { address: addressPart, storage: storePart, catalog: registryPart, plan: poolsPart },
  async open(
    { options, clock, log, teardown },
    { address, storage: { store }, catalog: { registry }, plan: { pools } },
  ) {
    const book = new PublicAddressBook({ store, registry, clock });
    const { publicRanges: desired } = options;
    // Stored ranges are not checked again: a node that has joined within them must not stop a server.
    if (desired && JSON.stringify(desired) !== JSON.stringify(registry.publicAddresses.ranges)) {
      const { serviceRanges: current } = registry;
      const serviceRanges = await chooseServiceRanges({ pools, current, desired: options.serviceRanges });
      const addresses = usedAddresses(book, address.ip);
      assertPublicRanges(desired, { networks: await pools.networks(), serviceRanges, addresses });
    }
    return {
      value: book,
      setting: {
        name: "public-range",
        own: desired && printRanges(desired),
        current: () => printRanges(registry.publicAddresses.ranges),
        needsNoAgreement: () => registry.publicAddresses.ranges.length === 0,
        adopt: () => book.setRanges(desired ?? []),
      },
      serve() {
        const onFailure = (error: unknown) =>
          log.error({ error }, "give a service its public address; retrying");
        const claims = new ServiceClaims({ book, registry, clock, onFailure });
        teardown.add("public addresses", () => claims.close());
      },
    };
  },
});

export const announcementsPart = serverPart({
  name: "announcements",
  needs: {
    catalog: registryPart,
    reports: nodeReportsPart,
    watch: serverWatchPart,
    book: publicAddressesPart,
  },
  open({ clock }, { catalog: { registry }, reports, watch, book }) {
    const list = () => announcementsOf(registry, reports);
    const releaseCluster = async (cluster: string) => {
      await registry.barrier();
      for (const owner of book.owners(`kubernetes/${cluster}/`)) await book.release(owner);
    };
    const endHold = (ip: Ip) => registry.barrier().then(() => book.endHold(ip));
    let failingSinceMs = new Map<string, number>();
    const isLasting = (address: string) =>
      clock.monotonicMs() - (failingSinceMs.get(address) ?? Number.POSITIVE_INFINITY) >= unannouncedGraceMs;
    const failing = ({ seesNode }: TenantScope) =>
      announcementsOf(registry, reports, seesNode).filter(
        ({ address, problem }) => problem && isLasting(address),
      );
    const isUsed = () => book.families.length > 0 || book.owners("").length > 0;
    const freeByFamily = () => {
      const facts = book.facts();
      const held = [...ownersOf(registry).keys()];
      return book.families.map((family) => {
        const used = held.filter((ip) => familyOf(ip) === family).length;
        return { family, free: Math.max(0, Number(usableAddresses(family, facts)) - used) };
      });
    };
    return {
      tenantProblems: async (tenants) =>
        (await import("./owned-problems.ts")).ownedProblems({ registry, book, watch, failing }, tenants),
      operations: async () =>
        (await import("./routes.ts")).publicAddressOperations(list, releaseCluster, endHold),
      status() {
        // Without the store, the reports of other servers' nodes are unknown.
        if (!isUsed() || !registry.contact().following) return [];
        const addresses = list();
        const nowMs = clock.monotonicMs();
        const troubled = addresses.filter(({ problem }) => problem !== undefined);
        failingSinceMs = new Map(
          troubled.map(({ address }) => [address, failingSinceMs.get(address) ?? nowMs]),
        );
        const exhausted = freeByFamily().flatMap(({ family, free }) => (free === 0 ? [family] : []));
        return [publicAddressesComponent({ addresses, isLasting, refusals: book.refusals, exhausted })];
      },
      metrics() {
        const addresses = list();
        const silent = addresses.filter(({ announcers }) => announcers.length === 0);
        const free = isUsed() ? freeByFamily() : [];
        return [
          gauge("heddle.public_addresses.used", "Public addresses with an owner", addresses.length),
          gauge(
            "heddle.public_addresses.unannounced",
            "Public addresses that no node announces",
            silent.length,
          ),
          gauge(
            "heddle.public_addresses.refused",
            "Services that wait for a public address",
            book.refusals.size,
          ),
          gauge(
            "heddle.public_addresses.free",
            "Free addresses in the public ranges",
            [4, 6].map((family) => ({
              value: free.find((each) => each.family === family)?.free ?? 0,
              labels: { family: `${family}` },
            })),
          ),
        ];
      },
    };
  },
});

function printRanges(ranges: readonly IpRange[]): string {
  return ranges.length > 0 ? listValue(ranges.map(printIpRange)) : "none";
}

function usedAddresses(book: PublicAddressBook, own: Ip): ReadonlyMap<Ip, string> {
  const required = addressesInUse().filter(({ kind }) => kind === "address");
  return new Map([
    ...required.map(({ cidr, use }) => [cidrFirst(cidr), use] as const),
    ...subnetEnds(),
    [own, `this server's address ${own}`],
    ...[...book.facts().nodes].map(([ip, node]) => [ip, `${ip}, the address of node ${node}`] as const),
  ]);
}

/** Returns the first and last address of this host's IPv4 subnets, at which no client reaches a host. */
function subnetEnds(): (readonly [Ip, string])[] {
  const own = Object.values(networkInterfaces()).flatMap((entries) => entries ?? []);
  return own.flatMap(({ family, cidr }) => {
    if (family !== "IPv4" || cidr === null) return [];
    const { ip, prefix } = parseIpWithPrefix(cidr);
    const subnet = cidrFromIp(ip, prefix);
    if (prefix > 30) return [];
    return [
      [cidrFirst(subnet), `the network address of ${subnet}`] as const,
      [cidrLast(subnet), `the broadcast address of ${subnet}`] as const,
    ];
  });
}

function ownersOf({ publicAddresses }: RegistryReads): ReadonlyMap<Ip, string> {
  const held = [...publicAddresses.records].filter(([, { releasedAtMs }]) => releasedAtMs === undefined);
  return new Map(held.map(([ip, { owner }]) => [ip, owner]));
}

function announcementsOf(registry: RegistryReads, reports: NodeReports, counts = (_node: string) => true) {
  const owners = ownersOf(registry);
  if (owners.size === 0) return [];
  const shares = registry.nodes().flatMap(({ name }) => {
    const share = reports.share(name, announcedShare, announcedShape);
    return share?.isCurrent && counts(name) ? [[name, share.value] as const] : [];
  });
  const healthyNodes = (owner: string, address: Ip) => {
    const name = serviceOfOwner(owner);
    const all = name === undefined ? [] : registry.service(name);
    const instances =
      balancedService(all.filter(({ service }) => asksForPublicAddress(service)))?.instances ?? [];
    const fits = (ip: Ip) => familyOf(ip) === familyOf(address);
    return instances.flatMap(({ node, addresses }) => (addresses.some(fits) ? [node] : []));
  };
  return listAnnouncements({ owners, reports: new Map(shares), healthyNodes });
}
