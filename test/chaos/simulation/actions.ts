/**
 * The possible next actions and their weights: workload and operator requests, faults, repairs and the
 * passage of time.
 */
import type { Ip } from "../../../base/addr/index.ts";
import type { AgentNode } from "./agent-node.ts";
import { type Fabric, networkName } from "./fabric.ts";
import type { Action } from "./simulation-state.ts";
import { storeName } from "./store-link.ts";

const wallJumpMs = 3 * 3600 * 1000;
/** Duration of a sync on a slow disk. */
const slowMs = [200, 1500, 5000, 30_000] as const;

const waitWeights = [16, 2, 1, 1] as const;

type Act = (node: AgentNode) => Promise<void> | void;

export function actionsOf(fabric: Fabric): readonly Action[] {
  const { simulation, nodes, keys, operator } = fabric;
  const { random, trace, network, servers, machines, pace } = simulation;
  const to =
    (kind: Action["kind"]) =>
    (weight: number, what: string, act: Act): Action => ({
      kind,
      weight,
      run: () => {
        const node = random.pick(nodes);
        trace.add(`* ${node.name}: ${what}`);
        return act(node);
      },
    });
  const all = (kind: Action["kind"], weight: number, what: string, run: Action["run"]): Action => ({
    kind,
    weight,
    run: () => {
      trace.add(`* ${what}`);
      return run();
    },
  });
  const [addresses, services, key, fault, repair] = (
    ["addresses", "services", "keys", "fault", "repair"] as const
  ).map(to) as [Adding, Adding, Adding, Adding, Adding];
  const time = (weight: number, [leastMs, mostMs]: readonly [number, number]): Action => ({
    kind: "time",
    weight,
    run: () => fabric.pass(random.between(leastMs, mostMs)),
  });
  const named = () => `10.9.0.${random.between(1, 6)}` as Ip;
  const serverNames = servers.map(({ name }) => name);
  return [
    addresses(14, "allocate", (node) => node.attach(networkName)),
    addresses(3, "allocate by name", (node) => node.attach(networkName, named())),
    all("addresses", 3, "everybody wants addresses", () => {
      for (const node of [...nodes, ...nodes]) simulation.start(node.attach(networkName));
    }),
    addresses(8, "release", (node) => node.release()),
    addresses(2, "release idle blocks", async ({ process }) => process?.dataplane.ipam.releaseIdleBlocks()),
    addresses(1, "surrender blocks", async ({ process }) =>
      process?.dataplane.surrender({ network: networkName, deleting: false }),
    ),
    addresses(3, "the kernel is changed", async (node) => {
      const what = await node.host.drift();
      trace.add(`  ${what ?? "nothing to change"}`);
    }),
    services(5, "register", (node) => node.register()),
    services(1, "deregister", (node) => node.deregister()),
    services(5, "a workload changes", (node) => node.workloads.change(`web-${random.below(4)}`)),
    key(10, "put", ({ machine }) => keys.put(machine)),
    key(2, "delete", ({ machine }) => keys.delete(machine)),
    key(3, "count", ({ machine }) => keys.count(machine)),
    key(1, "read", ({ machine }) => keys.read(machine)),
    repair(7, "start", (node) => fabric.startNode(node)),
    repair(4, "the disk recovers", ({ disk }) => {
      disk.syncMs = 0;
      disk.isFull = false;
    }),
    all("repair", 4, "the network heals", () => network.heal()),
    all("repair", 4, "all resume", async () => {
      for (const machine of machines) await machine.thaw();
    }),
    fault(2, "crash", (node) => node.crash()),
    fault(1, "stop", (node) => node.stop()),
    fault(2, "power off", (node) => node.powerOff()),
    fault(1, "the disk is lost", (node) => node.loseDisk()),
    addresses(2, "the disk is backed up", ({ disk }) => disk.backUp()),
    fault(1, "the disk is restored", (node) => node.restoreDisk()),
    fault(1, "the disk is slow", ({ disk }) => {
      disk.syncMs = random.pick(slowMs);
    }),
    fault(1, "the disk is full", ({ disk }) => {
      disk.isFull = true;
    }),
    fault(1, "freeze", ({ machine }) => machine.freeze()),
    fault(1, "pause", ({ machine }) => machine.pause()),
    fault(2, "cut off", ({ name }) => fabric.cutOff(name, serverNames)),
    fault(1, "the wall clock jumps", ({ machine }) =>
      machine.clock.jumpWall(random.between(-wallJumpMs, wallJumpMs)),
    ),
    fault(1, "forget it", (node) => fabric.forget(node, false)),
    fault(1, "it is gone for good", (node) => fabric.forget(node, true)),
    all("fault", 1, "a server restarts", () => fabric.startServer(random.pick(servers))),
    all("fault", 1, "a server freezes", () => random.pick(servers).freeze()),
    all("fault", 1, "a server is paused", () => random.pick(servers).pause()),
    all("addresses", 1, "the lengths of leases change", () => operator.changeLengths()),
    all("fault", 1, "the address plan is lost", () => operator.beginRecovery()),
    all("addresses", 2, "the servers are backed up", () => operator.backUpServers()),
    all("fault", 1, "the servers are restored", () => operator.restoreServers()),
    all("repair", 2, "the recovery is finished", () => operator.finishRecovery()),
    all("fault", 1, "a server's wall clock jumps", () =>
      random.pick(servers).clock.jumpWall(random.between(-wallJumpMs, wallJumpMs)),
    ),
    all("fault", 1, "the store is down", () => fabric.cutOff(storeName, serverNames)),
    all("fault", 2, "a link fails", () => fabric.cutLink(random.pick(machines).name)),
    ...pace.waitsMs.map((waitMs, index) => time(waitWeights[index] ?? 1, waitMs)),
  ];
}

type Adding = (weight: number, what: string, act: Act) => Action;
