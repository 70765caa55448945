/**
 * Replaces the ports that a workload will not have in its next run with the range from which they come. A range is only
 * written between two workloads with stable labels; towards any other end the port stays, and is marked as doubtful. Pure.
 *
 * Linux does not report whether a program asked for its port. So a port in the server's `ip_local_port_range` counts as
 * chosen by the kernel, unless something shows that it is fixed. A wrong range admits more of one peer, whereas a wrong
 * single port hangs the next job.
 */
import type { Flow } from "../../../api/index.ts";
import type { Contact, Contacts, PortRange } from "./contacts.ts";
import type { Workload } from "./workloads.ts";

/** A new network namespace has this range, whatever that of its host is. */
const linuxRange: PortRange = { first: 32_768, last: 60_999 };
/** Linux's range together with that of RFC 6335, for machines whose setting is not known. */
const anyRange: PortRange = { first: 32_768, last: 65_535 };
/** Each rank of Open MPI takes the first free port from `btl_tcp_port_min_v4` on. This is room for 256 per container. */
const openMpiRange: PortRange = { first: 1024, last: 1279 };
/** Most servers have a port up to this one, also in a container whose range begins at 1024. */
const usualServerPortMax = 9999;

const portsByProgram = {
  activemq: [61_616],
  bacnet: [47_808],
  cockroachdb: [26_257],
  ethernetIp: [44_818],
  grpc: [50_051],
  h2o: [54_321],
  hadoop2: [50_010, 50_020, 50_070, 50_075, 50_090, 50_470, 50_475],
  hbase: [60_010, 60_020, 60_030],
  keystone: [35_357],
  memcached: [11_211],
  mongodb: [27_017],
  mysql: [33_060, 33_061],
  opentelemetry: [55_679],
  rabbitmq: [15_672, 25_672],
  redis: [16_379, 26_379],
  tailscale: [41_641],
  wireguard: [51_820],
};
const wellKnownPorts: ReadonlySet<number> = new Set(Object.values(portsByProgram).flat());

export function withRanges(contacts: Contacts): Contacts {
  const admitted = [...contacts.admitted];
  const isShared = sharedPortFinder(contacts);
  const widen = (workload: Workload, contact: Contact): Contact => {
    const { direction, flow, peer, isOwnNode } = contact;
    const server = direction === "ingress" ? workload : peer;
    const range = server ? rangeOf(server, flow.to.address) : anyRange;
    const isFixed = looksFixed(flow) || (server !== undefined && isShared(server, flow));
    if (isOwnNode || isFixed || !hasPort(range, flow)) return contact;
    const isSure = (flow.port ?? 0) > usualServerPortMax || range.last <= usualServerPortMax;
    return isSure && mayWiden(workload, contact) ? { ...contact, range } : { ...contact, isDoubtful: true };
  };
  const widened = admitted.map(([workload, own]) => {
    const byPeer = Map.groupBy(
      own.map((contact) => widen(workload, contact)),
      ({ peer }) => peer,
    );
    const all = [...byPeer].flatMap(([peer, pair]) =>
      peer && peer.identity.length > 0 && workload.identity.length > 0
        ? inBothDirections(workload, peer, withOpenMpi(pair))
        : pair,
    );
    return [workload, all] as const;
  });
  return { ...contacts, admitted: new Map(widened) };
}

/** Without a label on both ends, the rule would be for a whole network, or for an address that others get later. */
function mayWiden({ identity }: Workload, { peer }: Contact): boolean {
  return identity.length > 0 && peer !== undefined && peer.identity.length > 0;
}

/** A member that has ended may lack its setting, and then has that of its replicas. */
function rangeOf({ members }: Workload, address?: string): PortRange {
  const known = members.filter(({ portRange }) => portRange);
  const own = known.find(({ addresses }) => addresses.some((ip) => ip === address));
  return (own ?? known[0])?.portRange ?? linuxRange;
}

function hasPort({ first, last }: PortRange, { port = 0 }: Flow): boolean {
  return first <= port && port <= last;
}

/** The port of a connection that was picked up may be the client's; that is a gap of its own. */
function looksFixed({ port = 0, via, isPickedUp }: Flow): boolean {
  const isPublished = via !== undefined && via.service === undefined;
  return isPickedUp === true || isPublished || wellKnownPorts.has(port) || port % 1000 === 0;
}

/** Returns a function that says whether two containers of the server were called on the port of a flow. */
function sharedPortFinder({ admitted }: Contacts): (server: Workload, flow: Flow) => boolean {
  const keyOf = ({ protocol, port }: Flow) => `${protocol} ${port}`;
  const called = new Map(
    [...admitted].map(([workload, own]) => {
      const flows = own.flatMap(({ direction, flow }) => (direction === "ingress" ? flow : []));
      return [workload, Map.groupBy(flows, keyOf)] as const;
    }),
  );
  // One container has an address per family, and replicas on two nodes may have the same name.
  const holderOf = ({ to }: Flow) => to.container && `${to.node} ${to.container}`;
  return (server, flow) =>
    new Set((called.get(server)?.get(keyOf(flow)) ?? []).flatMap((each) => holderOf(each) ?? [])).size > 1;
}

/**
 * Takes the contacts of two workloads. Port 1024 is a sign of Open MPI. The next ports are one only if the two call each
 * other, and on a port that the kernel chose, as a launcher and its daemons do.
 */
function withOpenMpi(pair: readonly Contact[]): readonly Contact[] {
  const isRank = ({ flow }: Contact) => flow.protocol === "tcp" && !flow.via && hasPort(openMpiRange, flow);
  const hasSign =
    pair.some((each) => isRank(each) && each.flow.port === openMpiRange.first) ||
    (isMutual(pair) && pair.some(({ range }) => range));
  return pair.map((each) => {
    if (!hasSign || !isRank(each)) return each;
    const { isDoubtful: _, ...contact } = each;
    return { ...contact, range: openMpiRange };
  });
}

/**
 * Ranks connect when they first have a message, so a race decides which of two is the client. The mark of such a pair is
 * Open MPI's range, or that both workloads call each other, as a launcher and its nodes do.
 */
function inBothDirections(workload: Workload, peer: Workload, pair: readonly Contact[]): readonly Contact[] {
  const isCalledBack = isMutual(pair);
  const mirrored = pair.flatMap((contact): Contact | [] => {
    const { direction, flow, range } = contact;
    if (workload === peer || !range || !(isCalledBack || range === openMpiRange)) return [];
    const server = direction === "ingress" ? peer : workload;
    const other = range === openMpiRange ? range : rangeOf(server, flow.from.address);
    const { via: _, ...direct } = flow;
    return {
      ...contact,
      direction: direction === "ingress" ? "egress" : "ingress",
      flow: { ...direct, from: flow.to, to: flow.from, port: other.last },
      range: other,
      isMirrored: true,
    };
  });
  return [...pair, ...mirrored];
}

function isMutual(pair: readonly Contact[]): boolean {
  return new Set(pair.map(({ direction }) => direction)).size > 1;
}

/** Returns a sentence for each range of these contacts. */
export function rangeRemarks(contacts: readonly Contact[]): readonly string[] {
  const seen = contacts.flatMap(({ range, flow, isMirrored }) =>
    range && !isMirrored ? { range, port: flow.port ?? 0 } : [],
  );
  return [...Map.groupBy(seen, ({ range }) => `${range.first}-${range.last}`)]
    .map(([text, own]) => {
      const chooser = own[0]?.range === openMpiRange ? "Open MPI" : "the kernel";
      const lowest = own.reduce((min, { port }) => Math.min(min, port), 65_535);
      return `Ports ${text} stand for those that ${chooser} chooses in each run, such as ${lowest}.`;
    })
    .sort();
}
