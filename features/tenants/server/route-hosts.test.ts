import { expect, onTestFinished, test } from "vitest";
import { systemClock as clock } from "../../../base/clock/index.ts";
import { loadAdmitSync, loadNameHolder } from "../../../registry/index.ts";
import { RunningTime } from "../../../store/index.ts";
import { tenantFabric } from "../../../test/fixtures/tenant-fabric.ts";

const addresses = { physics: "10.60.0.5", genomics: "10.61.0.5", root: "192.0.2.1" };

async function open() {
  const fabric = await tenantFabric();
  const register = (owner: keyof typeof addresses, rule: string, protocol = "http") =>
    fabric.call(fabric[owner], "PUT", "/v1/catalog/register", {
      Node: "n1",
      Address: addresses.root,
      SkipNodeUpdate: true,
      Service: {
        Service: `${owner}-web`,
        Address: addresses[owner],
        Tags: [`traefik.${protocol}.routers.${owner}.rule=${rule}`],
      },
    });
  return { ...fabric, register };
}

test("a host name in a rule of Traefik belongs to the first owner that registers it", async () => {
  const { register } = await open();
  expect(await register("physics", "Host(`lab.example`)")).toMatchObject({ status: 200 });
  expect(await register("root", "Host(`www.example`)")).toMatchObject({ status: 200 });
  for (const [rule, protocol] of [
    ["Host(`lab.example`) && PathPrefix(`/x`)", "http"],
    ['host("own.example", "LAB.example.")', "http"],
    ["HostSNI(`lab.example`)", "tcp"],
    ["Host(`own.example`) || Host(`www.example`)", "http"],
  ] as const) {
    const { text } = await register("genomics", rule, protocol);
    expect(text, rule).toMatch(/has another owner; choose another host name/);
    expect(text).not.toContain("physics");
  }
  expect(await register("genomics", "Host(`own.example`)")).toMatchObject({ status: 200 });
  expect(await register("physics", "Host(`lab.example`) && Path(`/`)")).toMatchObject({ status: 200 });
});

test("the servers leave out such a service of an agent", async () => {
  const { register, registry } = await open();
  await register("physics", "Host(`lab.example`)");
  await register("genomics", "Host(`own.example`)");
  const [first, second] = ["physics", "genomics"].map((name) => registry.serviceOfNode("n1", `${name}-web`));
  const services = first && second ? [first, { ...second, tags: first.tags }] : [];
  const { refused } = (await loadAdmitSync())(registry, "n1", { full: false, services, checks: [] });
  expect([...refused.keys()]).toEqual(["genomics-web"]);
});

test("a tenant keeps its host name while it has no instance, until the tenant is removed", async () => {
  const { register, registry, store, ask, root } = await open();
  const { NameHolder, hostNames, readHeldNames } = await loadNameHolder();
  const onFailure = (error: unknown) => expect.unreachable(String(error));
  const holder = new NameHolder(
    { store, registry, clock, ages: new RunningTime(store, clock), onFailure },
    hostNames,
  );
  onTestFinished(() => holder.close());
  await register("physics", "Host(`lab.example`)");
  await expect.poll(() => readHeldNames(store, hostNames)).toHaveLength(1);
  await ask(root, "PUT", "/v1/catalog/deregister", { Node: "n1", ServiceID: "physics-web" });
  expect((await register("genomics", "Host(`lab.example`)")).text).toContain("has another owner");
  await ask(root, "DELETE", "/v1/heddle/tenants/physics");
  expect(await register("genomics", "Host(`lab.example`)")).toMatchObject({ status: 200 });
  await expect.poll(() => readHeldNames(store, hostNames)).toMatchObject([{ tenant: "genomics" }]);
});
