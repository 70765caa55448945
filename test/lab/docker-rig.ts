/**
 * The Docker driver in isolation: the real address plan, allocator and journal in memory, with a fake kernel,
 * a manual clock and an engine that the test controls.
 */
import { type Clock, systemClock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { DockerDriver } from "../../features/docker/driver/docker-driver.ts";
import type { FabricPlan } from "../../features/docker/driver/fabric-plan.ts";
import type { ContainerEngine } from "../../features/docker/driver/requester.ts";
import type { EngineNetwork } from "../../features/docker/engine/network.ts";
import {
  type NetworkRecord,
  type NetworkSpec,
  NodeIpam,
  PoolAuthority,
  storeLeaseJournal,
} from "../../ipam/index.ts";
import { Reconciler } from "../../overlay/index.ts";
import { EndpointService } from "../../plugins/index.ts";
import { MemoryStore, type Store } from "../../store/index.ts";
import { MemoryKernel } from "../fakes/kernel/memory-kernel.ts";
import { ManualClock } from "../fakes/manual-clock.ts";

/** State that outlives an agent. */
export interface DockerNode {
  readonly clock: ManualClock;
  readonly kernel: MemoryKernel;
  readonly journal: Store;
  readonly authority: PoolAuthority;
  readonly networks: Map<string, NetworkRecord>;
  /** The engine's inventory, or undefined if the engine does not respond. */
  engine: readonly EngineNetwork[] | undefined;
  /** Absent: each start gets a new address. */
  containers?: ContainerEngine;
  /** Simulates an unresponsive server. */
  planHangs: boolean;
  /** Resolves at the end of a change of servers. */
  failover?: Promise<void>;
  epoch?: number;
}

export interface DockerRig {
  readonly node: DockerNode;
  readonly driver: DockerDriver;
  readonly ipam: NodeIpam;
  readonly endpoints: EndpointService;
  /** Calls the driver as an engine does. */
  call(method: string, message?: object): Promise<Record<string, unknown>>;
  stop(): Promise<void>;
}

export async function dockerNode(...specs: readonly NetworkSpec[]): Promise<DockerNode> {
  const clock = new ManualClock();
  const authority = new PoolAuthority(new MemoryStore(), clock);
  const networks = new Map<string, NetworkRecord>();
  for (const spec of specs) networks.set(spec.name, await authority.createNetwork(spec));
  const journal = new MemoryStore();
  return { clock, kernel: new MemoryKernel(), journal, authority, networks, engine: [], planHangs: false };
}

/** Starts an agent on the node. Calling it again after `stop` simulates a restart. */
export async function dockerRig(node: DockerNode): Promise<DockerRig> {
  const { clock, kernel, journal, authority, networks } = node;
  const { epoch, reclaimAfterMs } = await authority.joinNode("n1", node.epoch);
  node.epoch = epoch;
  const ipam = await NodeIpam.open({
    journal: storeLeaseJournal(journal, "leases/"),
    source: authority.asBlockSource("n1", () => epoch, networks),
    clock,
    bootClock: { now: () => ({ bootId: "b", steadyMs: clock.monotonicMs(), uptimeMs: clock.monotonicMs() }) },
  });
  await ipam.joined(clock.monotonicMs(), { epoch, reclaimAfterMs });
  const reconciler = new Reconciler({
    kernel,
    journal: { load: async () => undefined, save: async () => undefined },
    clock: systemClock satisfies Clock,
  });
  const endpoints = await EndpointService.open({
    addresses: ipam,
    links: reconciler,
    store: journal,
    clock,
    mtu: () => 1450,
  });
  const driver = await DockerDriver.open({
    store: journal,
    plan: planOf(node),
    addresses: ipam,
    endpoints,
    engine: {
      networks: async () => {
        if (node.engine) return node.engine;
        throw new FabricError("DOCKER_ENGINE_UNREACHABLE", "ask the engine: it does not answer");
      },
    },
    ...(node.containers && { containers: { engine: node.containers, log: () => undefined } }),
    clock,
    afterFailover: async () => node.failover,
    hasLink: async (name) => (await kernel.link(name)) !== undefined,
    onPublished: async () => undefined,
  });
  return {
    node,
    driver,
    ipam,
    endpoints,
    call: async (method, message = {}) => {
      const { body } = await driver.plugin.answer(method, Buffer.from(JSON.stringify(message)));
      return body as Record<string, unknown>;
    },
    stop: async () => {
      await driver.close();
      await reconciler.stop();
      ipam.stop();
    },
  };
}

function planOf(node: DockerNode): FabricPlan {
  const { authority, networks } = node;
  return {
    networks: () => [...networks.values()],
    network: (name) => networks.get(name),
    isClaimed: () => false,
    blocksIn: () => [],
    create: async (spec) => {
      if (node.planHangs) return new Promise<never>(() => undefined);
      networks.set(spec.name, await authority.createNetwork(spec));
    },
    remove: async (name) => {
      await authority.deleteNetwork(name);
      networks.delete(name);
    },
  };
}
