import { describe, expect, test } from "vitest";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import { MemoryKernel } from "../../test/fakes/kernel/memory-kernel.ts";
import {
  endpointSpec,
  remoteNode,
  localNode as self,
  webNetwork,
} from "../../test/fixtures/overlay-nodes.ts";
import type { FabricNetwork, NodeDesired, RemoteNode } from "../desired.ts";
import type { EndpointSpec } from "../endpoint/spec.ts";
import { hostInterfaceName } from "../entry/ownership.ts";
import type { HostState } from "../host/host-state.ts";
import { Reconciler } from "../reconcile/reconciler.ts";
import { segmentOf } from "./index.ts";

const netns = "/run/netns/c1";
const lan: FabricNetwork = {
  ...webNetwork,
  name: "lan",
  pools: [parseCidr("10.7.0.0/24")],
  backend: "bridge",
};
const other: RemoteNode = {
  ...remoteNode,
  prefixes: [
    { network: "lan", cidr: parseCidr("10.7.0.64/26") },
    { network: "lan", cidr: parseCidr("10.7.0.200/32") },
  ],
};
const desired: NodeDesired = { self, networks: [lan], remotes: [other], endpoints: [] };

function container(): EndpointSpec {
  const segment = segmentOf(lan, self, 1500);
  if (!segment) throw new Error("the network has no segment");
  return { ...endpointSpec("c1", "10.7.0.5"), segment };
}

async function node() {
  const kernel = new MemoryKernel();
  kernel.addNetns(netns);
  kernel.addDevice("eth0", { mtu: 1500 });
  await kernel.apply([{ op: "address.put", link: "eth0", ip: parseIp("192.0.2.1"), prefix: 24 }]);
  let state: HostState | undefined;
  const journal = {
    load: async () => state,
    save: async (next: HostState) => {
      state = next;
    },
  };
  const reconciler = new Reconciler({ kernel, journal });
  const bridges = async () => (await kernel.links()).filter(({ detail }) => detail.kind === "bridge");
  const tunnel = async () =>
    (await kernel.links()).find(({ detail }) => detail.kind === "vxlan" && detail.learning);
  return { kernel, reconciler, bridges, tunnel };
}

describe("a network with backend bridge", () => {
  test("has a bridge with a container and a VXLAN device that copies frames to the other nodes", async () => {
    const { kernel, reconciler, bridges, tunnel } = await node();
    const endpoint = await reconciler.attach(container());
    reconciler.setDesired({ ...desired, endpoints: [endpoint] });
    expect((await reconciler.reconcileNow()).problems).toEqual([]);
    const [bridge] = await bridges();
    const port = await tunnel();
    expect(port).toMatchObject({ masterIndex: bridge?.index, up: true });
    expect(await kernel.link(endpoint.hostIfname)).toMatchObject({ masterIndex: bridge?.index });
    const destinations = (await kernel.fdb(port?.index ?? 0)).map(({ mac, destination }) => [
      mac,
      destination,
    ]);
    expect(destinations).toHaveLength(2);
    expect(destinations).toContainEqual(["00:00:00:00:00:00", "192.0.2.2"]);
    const inside = await kernel.inside(netns);
    expect(await inside.addresses()).toContainEqual(
      expect.objectContaining({ ip: parseIp("10.7.0.5"), prefix: 24 }),
    );
    expect((await reconciler.reconcileNow()).done).toBe(0);
    await reconciler.check(endpoint);
  });

  test("has no links on a node without its containers, which reaches them by routes", async () => {
    const { kernel, reconciler, bridges, tunnel } = await node();
    reconciler.setDesired(desired);
    await reconciler.reconcileNow();
    expect([await bridges(), await tunnel()]).toEqual([[], undefined]);
    expect(await kernel.routes({ protocol: 72 })).toContainEqual(
      expect.objectContaining({ to: parseCidr("10.7.0.64/26"), via: parseIp("192.0.2.2") }),
    );
  });

  test("gets a deleted bridge back with its ports", async () => {
    const { kernel, reconciler, bridges, tunnel } = await node();
    const endpoint = await reconciler.attach(container());
    reconciler.setDesired({ ...desired, endpoints: [endpoint] });
    await reconciler.reconcileNow();
    await kernel.apply([{ op: "link.delete", link: endpoint.segment?.bridge.name ?? "" }]);
    await reconciler.reconcileNow();
    const [bridge] = await bridges();
    expect(bridge?.up).toBe(true);
    for (const port of [await tunnel(), await kernel.link(endpoint.hostIfname)])
      expect(port?.masterIndex).toBe(bridge?.index);
    expect((await reconciler.reconcileNow()).done).toBe(0);
  });

  test("leaves nothing after its last container, nor after a purge", async () => {
    const { reconciler, bridges, tunnel } = await node();
    const endpoint = await reconciler.attach(container());
    reconciler.setDesired({ ...desired, endpoints: [endpoint] });
    await reconciler.reconcileNow();
    await reconciler.detach(endpoint);
    reconciler.setDesired(desired);
    await expect
      .poll(async () => {
        await reconciler.reconcileNow();
        return [await bridges(), await tunnel()];
      })
      .toEqual([[], undefined]);
    await reconciler.attach(container());
    await reconciler.purge();
    expect(await bridges()).toEqual([]);
  });
});

test("networks have different segments, which are the same on every node", async () => {
  const vnis = new Set<number>();
  for (const name of ["n1", "n3"]) {
    const { kernel, reconciler } = await node();
    const networks = [lan, { ...lan, name: "lan2", pools: [parseCidr("10.8.0.0/24")] }];
    const segments = networks.map((network) => segmentOf(network, self, 1500));
    const endpoints = await Promise.all(
      segments.map((segment, i) =>
        reconciler.attach({
          ...container(),
          ifname: `eth${i}`,
          hostIfname: hostInterfaceName("c1", `eth${i}`),
          addresses: [parseIp(`10.${7 + i}.0.5`)],
          ...(segment && { segment }),
        }),
      ),
    );
    const remotes = [
      {
        ...other,
        prefixes: networks.map(({ name: network, pools: [cidr = lan.pools[0]] }) => ({
          network,
          cidr: cidr as never,
        })),
      },
    ];
    reconciler.setDesired({ ...desired, self: { ...self, name }, networks, remotes, endpoints });
    await reconciler.reconcileNow();
    for (const { detail } of await kernel.links()) if (detail.kind === "vxlan") vnis.add(detail.vni);
  }
  expect(vnis.size).toBe(3);
});
