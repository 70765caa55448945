/**
 * One agent process: the real components, wired as by features/agent-parts.ts, on a simulated disk, kernel and server
 * channel. HTTP, DNS sockets, certificates and container engines are left out.
 */
import { parseIp, parseMac, parseVni } from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import {
  ControlClient,
  controlBlockSource,
  fabricView,
  type JoinedNodeLease,
  relinquishNodeLease,
  storeViewCache,
  type ViewHandle,
} from "../../../control/index.ts";
import { registrationSource } from "../../../daemon/agent/connection/server-connection.ts";
import { Dataplane } from "../../../daemon/agent/dataplane/dataplane.ts";
import { ViewCatalog } from "../../../daemon/agent/dns/view-catalog.ts";
import { openRegistrations, type Registrations } from "../../../daemon/agent/registrations/registrations.ts";
import { Teardown } from "../../../daemon/process/teardown.ts";
import type { ServiceInstance } from "../../../dns/index.ts";
import { type BlockClaim, type BlockSource, ipamKeys } from "../../../ipam/index.ts";
import { parseRecord } from "../../../store/index.ts";
import { type ServerAt, simulatedChannels } from "./agent-channel.ts";
import type { Disk } from "./disk.ts";
import type { Host } from "./host.ts";
import type { Life, Machine } from "./life.ts";
import { quietLog } from "./quiet-log.ts";
import type { Simulation } from "./simulation-state.ts";
import type { Workloads } from "./workloads.ts";

export const serviceName = "web";
const datacenter = "dc1";

export interface AgentProcessOptions {
  readonly simulation: Simulation;
  readonly life: Life;
  readonly disk: Disk;
  readonly host: Host;
  readonly workloads: Workloads;
  readonly serverAt: ServerAt;
  /** Called when a server confirms the node lease, with the request time on the process's clock. */
  readonly onNodeLease: (nodeLease: JoinedNodeLease) => void;
}

export interface AgentProcess {
  readonly client: ControlClient;
  readonly fabric: ViewHandle;
  readonly registrations: Registrations;
  readonly dataplane: Dataplane;
  /** Returns the current DNS answer for the service, or undefined while DNS would wait. */
  names(): readonly ServiceInstance[] | undefined;
  /** Whether DNS would mark its answers as stale. */
  isMarkedStale(): boolean;
  /** Shuts down as on SIGTERM. */
  stop(): Promise<unknown>;
}

export async function startAgentProcess(options: AgentProcessOptions): Promise<AgentProcess> {
  const { simulation, life, disk, host, workloads, serverAt, onNodeLease } = options;
  const { machine, clock } = life;
  const { pace } = simulation;
  const log = quietLog(simulation);
  const teardown = new Teardown();
  const journal = await disk.open(life);
  const kernel = await host.open(life);
  const random = () => simulation.random.next();
  const registrations = await openRegistrations({
    node: machine.name,
    store: journal,
    clock,
    random,
    enableScripts: true,
    ask: () => Promise.reject(new Error("no HTTP here")),
    exec: workloads.exec(life),
    log,
  });
  teardown.add("registrations", () => registrations.close());
  const identity = identityOf(machine);
  const client: ControlClient = new ControlClient({
    servers: simulation.servers.map(({ name }) => name),
    node: identity,
    channels: simulatedChannels(simulation, life, serverAt),
    clock,
    random,
    knownNodeLease: () => dataplane.nodeLease[simulation.bug === "no witness" ? "current" : "stated"],
    heldClaims: () => {
      const held = simulation.bug === "unconfirmed journal" ? [] : dataplane.ipam.heldClaims();
      return simulation.bug === "false owner" ? held.map((claim) => ({ ...claim, serial: 0 })) : held;
    },
    inventory: () => dataplane.inventory(),
    onConcession: async (concession) => {
      if (simulation.bug !== "no concession") await dataplane.concede(concession);
    },
    onJoined: async (welcome) => {
      if (simulation.owners.isStoreOld) simulation.owners.misled.add(machine.name);
      await dataplane.joined(welcome);
      onNodeLease(welcome);
    },
    onRenewed: (nodeLease) => {
      if (simulation.bug === "renewal needs the disk" && disk.isFull) return;
      simulation.start(dataplane.renewed(nodeLease));
      onNodeLease(nodeLease);
    },
    onEmptyBlocksWanted: (request) => simulation.start(dataplane.surrender(request)),
    registrations: registrationSource(registrations.state),
    cache: storeViewCache(journal),
    log: (event) => event.kind === "failed" && log.error(event, event.action),
  });
  const fabric = client.subscribe(fabricView);
  const { name, underlay, vtepMac, vxlanPort, zone } = identity;
  const steady = () => machine.clock.monotonicMs();
  const source = controlBlockSource(client, fabric);
  const dataplane: Dataplane = await Dataplane.open(
    {
      kernel,
      journal,
      clock,
      self: { name, underlay, vtepMac, vxlanPort, zone, vni: parseVni(7272) },
      source:
        simulation.bug === "blind return"
          ? blindly(source, simulation, name)
          : simulation.bug === "false owner"
            ? refusingReturns(source)
            : source,
      fabric,
      relinquish: (epoch) => relinquishNodeLease(client, epoch),
      renew: () => {
        if (client.state.connected) client.rejoin();
      },
      hooks: [],
      registrations: registrations.state,
      log,
      fencing: {
        bootClock: {
          now: () => ({ bootId: String(machine.boot), steadyMs: steady(), uptimeMs: steady() }),
        },
        ...(simulation.bug === "no fence" && { marginMs: -100 * pace.reclaimAfterMs }),
        ...(simulation.bug === "no quarantine" && { quarantineMs: 0 }),
      },
      netnsExists: (path) => host.hasNetns(path),
    },
    teardown,
  );
  teardown.add("control", () => client.close());
  const catalog = new ViewCatalog(client, clock, datacenter);
  teardown.add("names", () => catalog.close());
  client.start();
  dataplane.start(teardown);
  simulation.start(dataplane.settle());
  return {
    client,
    fabric,
    registrations,
    dataplane,
    names: () => {
      const found = catalog.service(serviceName);
      if (!(found instanceof Promise)) return found ?? [];
      found.catch(() => undefined);
      return undefined;
    },
    isMarkedStale: () => catalog.staleSinceMs() !== undefined,
    stop: () => teardown.run(),
  };
}

/** A planted bug: a returning node takes its previous blocks without asking. */
function blindly(source: BlockSource, { truth }: Simulation, node: string): BlockSource {
  return {
    ...source,
    async claimBlock(request) {
      const { network, within, joiningEpoch: epoch } = request;
      if (within === undefined || epoch === undefined) return source.claimBlock(request);
      const previous = truth
        .since(ipamKeys.block(network, within), 0)
        .map((item) => parseRecord<BlockClaim>(item))
        .findLast((claim) => claim.node === node);
      return previous ? { ...previous, epoch } : source.claimBlock(request);
    },
  };
}

/** A planted bug: the servers name an owner for every address that a node claims again. */
function refusingReturns(source: BlockSource): BlockSource {
  const refusal = () => Promise.reject(new FabricError("IPAM_ADDRESS_IN_USE", "claim: planted; none"));
  return {
    ...source,
    claimBlock: (request) => (request.joiningEpoch === undefined ? source.claimBlock(request) : refusal()),
    claimStatic: (request) => (request.joiningEpoch === undefined ? source.claimStatic(request) : refusal()),
  };
}

/** For example, `n2` is 192.0.2.12. All nodes share one link except n1, which is behind a router. */
export function identityOf({ name }: Machine) {
  const number = Number(name.slice(1));
  const address = parseIp(number === 1 ? "198.51.100.11" : `192.0.2.${10 + number}`);
  return {
    name,
    id: `00000000-0000-4000-9000-00000000000${number}`,
    version: "simulation",
    address,
    zone: "z",
    underlay: [address],
    vtepMac: parseMac(`02:00:00:00:0${number}:00`),
    vxlanPort: 4789,
    meta: {},
    taggedAddresses: {},
  };
}
