import { expect, test } from "vitest";
import { MemoryStore } from "../../../store/index.ts";
import { twoTenants } from "../../../test/fixtures/tenancy.ts";
import { RuntimeNetworks, runtimeNetworksMax } from "./runtime-networks.ts";

const docker = (name: string, network = "physics") =>
  ({ network, origin: { plugin: "docker", name } }) as const;
const podman = (id: string) =>
  ({ network: "physics", origin: { plugin: "podman", name: "lab", id } }) as const;

/** The containers of two runtimes have run in the network `physics`. Each question follows a restart of the agent. */
async function node(tenancy = twoTenants()) {
  const journal = new MemoryStore();
  const fabric = { tenancy, createdAtMs: 1 };
  const open = () => RuntimeNetworks.open({ journal, tenancy: () => fabric.tenancy, network: () => fabric });
  await (await open()).follow([docker("a1"), podman("b1")]);
  const admits = async (...uses: Parameters<RuntimeNetworks["assertSameOwner"]>[0][]) => {
    const networks = await open();
    const attempt = async (use: (typeof uses)[number]) => networks.assertSameOwner(use);
    return (await Promise.allSettled(uses.map(attempt))).map(({ status }) => status === "fulfilled");
  };
  return { fabric, open, admits };
}

test("the runtime's network of a removed tenant does not lead into its successor's", async () => {
  const { fabric, open, admits } = await node();
  Object.assign(fabric, { tenancy: twoTenants(["physics"], 2), createdAtMs: 2 });
  expect(await admits(docker("a1"), podman("b1"), docker("a2"), podman("b2"))).toEqual([
    false,
    false,
    true,
    true,
  ]);
  const networks = await open();
  expect(() => networks.assertSameOwner(podman("b1"))).toThrow("podman network rm lab");
});

test.each([
  ["a tenant to the operator", twoTenants(), twoTenants(["genomics"])],
  ["the operator to a tenant", twoTenants(["genomics"]), twoTenants()],
])("it is refused when the name passes from %s", async (_, before, tenancy) => {
  const { fabric, admits } = await node(before);
  Object.assign(fabric, { tenancy, createdAtMs: 2 });
  expect(await admits(docker("a1"))).toEqual([false]);
});

test("it stays usable if a lost tenant is added again, and if that tenant replaces its network", async () => {
  const { fabric, open, admits } = await node();
  fabric.tenancy = twoTenants(["physics"], 2);
  await (await open()).follow([docker("a1")]);
  expect(await admits(podman("b1"))).toEqual([true]);
  fabric.createdAtMs = 3;
  expect(await admits(docker("a1"))).toEqual([true]);
});

test("many networks of the operator do not displace a tenant's", async () => {
  const { fabric, open, admits } = await node();
  await (await open()).follow(
    Array.from({ length: runtimeNetworksMax }, (_, n) => docker(`job${n}`, "default")),
  );
  Object.assign(fabric, { tenancy: twoTenants(["physics"], 2), createdAtMs: 2 });
  expect(await admits(docker("a1"))).toEqual([false]);
});
