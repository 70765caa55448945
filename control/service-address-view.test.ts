/** The views of service addresses, from a server's registry to an agent. */

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { parseCidr, parseIp } from "../base/addr/index.ts";
import { AddressAssigner } from "../registry/index.ts";
import { RunningTime } from "../store/index.ts";
import { service, TestFabric } from "../test/control/fabric.ts";
import { serviceAddressesView, serviceAddressView } from "./index.ts";

let fabric: TestFabric;
let assigner: AddressAssigner | undefined;
beforeEach(() => {
  fabric = new TestFabric();
});
afterEach(async () => {
  await assigner?.close();
  await fabric.close();
});

const ranges = [parseCidr("240.72.0.0/16"), parseCidr("fd72::/112")];
const meta = { "heddle-virtual": "true", "heddle-virtual-ports": "80" };

test("contain services with an address and their healthy instances, one item each", async () => {
  const { address, registry, writer } = await fabric.server();
  const { store, clock } = fabric;
  assigner = new AddressAssigner({
    store,
    registry,
    clock,
    onFailure: () => undefined,
    ages: new RunningTime(store, clock),
    rangesAfter: async () => ranges,
  });
  const { client } = fabric.agent([address]);
  const all = client.subscribe(serviceAddressesView);
  const named = client.subscribe(`${serviceAddressView}web`);
  await Promise.all([all.whenConfirmed(), named.whenConfirmed()]);
  expect([...all.items, ...named.items]).toEqual([]);

  const node = { name: "n1", id: "", address: parseIp("10.0.0.1"), datacenter: "dc1", meta: {} };
  await writer.upsertNode({ ...node, taggedAddresses: {} });
  const check = (serviceId: string, status: "passing" | "critical") => ({
    node: "n1",
    id: `c-${serviceId}`,
    name: "c",
    status,
    notes: "",
    output: "",
    serviceId,
    serviceName: "web",
    serviceTags: [],
    type: "",
    interval: "",
    timeout: "",
  });
  for (const id of ["a", "b"])
    await writer.registerService(
      service("n1", id, { name: "web", address: `10.1.0.${id === "a" ? 1 : 2}`, port: 8080, meta }),
      [check(id, "passing")],
    );
  await writer.registerService(service("n1", "plain"));
  const keys = () => [...all.items.keys()].toSorted();
  await vi.waitFor(() =>
    expect(keys()).toEqual(["instance/web/n1/a", "instance/web/n1/b", "ranges", "service/web"]),
  );
  expect(all.items.get("instance/web/n1/a")).toEqual({
    addresses: ["10.1.0.1"],
    ports: [[80, 8080]],
    weight: 1,
  });
  const [ipv4] = registry.serviceAddresses("web");
  await vi.waitFor(() => expect(named.items.get("addresses")).toEqual([ipv4]));

  await writer.registerService(service("n1", "a", { name: "web", address: "10.1.0.1", port: 8080, meta }), [
    check("a", "critical"),
  ]);
  await vi.waitFor(() => expect(keys()).toEqual(["instance/web/n1/b", "ranges", "service/web"]));
  for (const id of ["a", "b"]) await writer.deregisterService("n1", id);
  await vi.waitFor(() => expect([...all.items, ...named.items]).toEqual([]));
});
