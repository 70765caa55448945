import { expect, onTestFinished, test } from "vitest";
import { systemClock as clock } from "../../../base/clock/index.ts";
import { loadAdmitSync, loadNameHolder } from "../../../registry/index.ts";
import { levelKey, RunningTime } from "../../../store/index.ts";
import { tenantFabric } from "../../../test/fixtures/tenant-fabric.ts";
import { closeOpenRouters } from "./open-routers.ts";

const addresses = { physics: "10.60.0.5", genomics: "10.61.0.5", root: "192.0.2.1" };

async function open() {
  const fabric = await tenantFabric();
  const withTags = (owner: keyof typeof addresses, ...tags: string[]) =>
    fabric.call(fabric[owner], "PUT", "/v1/catalog/register", {
      Node: "n1",
      Address: addresses.root,
      SkipNodeUpdate: true,
      Service: {
        Service: `${owner}-web`,
        Address: addresses[owner],
        Tags: tags.map((tag) => `traefik.${tag}`),
      },
    });
  const register = (owner: keyof typeof addresses, rule: string, protocol = "http") =>
    withTags(owner, `${protocol}.routers.${owner}.rule=${rule}`);
  return { ...fabric, register, withTags };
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
  const { NameHolder, traefikNames, readHeldNames } = await loadNameHolder();
  const onFailure = (error: unknown) => expect.unreachable(String(error));
  const holder = new NameHolder(
    { store, registry, clock, ages: new RunningTime(store, clock), onFailure },
    traefikNames,
  );
  onTestFinished(() => holder.close());
  await register("physics", "Host(`lab.example`)");
  const held = expect.objectContaining({ tenant: "physics", name: "lab.example" });
  await expect.poll(() => readHeldNames(store, traefikNames)).toContainEqual(held);
  await ask(root, "PUT", "/v1/catalog/deregister", { Node: "n1", ServiceID: "physics-web" });
  expect((await register("genomics", "Host(`lab.example`)")).text).toContain("has another owner");
  await ask(root, "DELETE", "/v1/heddle/tenants/physics");
  expect(await register("genomics", "Host(`lab.example`)")).toMatchObject({ status: 200 });
  const holders = async () => new Set((await readHeldNames(store, traefikNames)).map(({ tenant }) => tenant));
  await expect.poll(holders).toEqual(new Set(["genomics"]));
});

test.each([
  ["http.services.web.loadbalancer.server.port=80", "service name web"],
  ["HTTP.Routers.WEB.entrypoints=secure", "router name web"],
  ["http.middlewares.auth.compress=true", "middleware name auth"],
  ["http.routers.own.service=web@consulcatalog", "service name web"],
  ["http.middlewares.own.errors.service=web", "service name web"],
  ["http.services.physics-web.loadbalancer.server.port=80", "service name physics-web"],
  ["http.routers.own.rule=Host(`physics-web`)", "host name physics-web"],
])("another tenant's tag %s is refused for the %s", async (tag, name) => {
  const { withTags } = await open();
  const first = ["http.routers.web.service=web", "http.middlewares.auth.basicauth.users=x"];
  expect(await withTags("physics", ...first)).toMatchObject({ status: 200 });
  expect((await withTags("genomics", tag)).text).toContain(
    `the ${name} in its tags for Traefik has another owner`,
  );
});

test("the operator's service cannot join a tenant's service in Traefik, but may serve a path of its host name", async () => {
  const { withTags, registry, store } = await open();
  const { NameHolder, traefikNames, readHeldNames } = await loadNameHolder();
  const onFailure = (error: unknown) => expect.unreachable(String(error));
  const ages = new RunningTime(store, clock);
  const holder = new NameHolder({ store, registry, clock, ages, onFailure }, traefikNames);
  onTestFinished(() => holder.close());
  await withTags("physics", "http.routers.lab.rule=Host(`lab.example`)", "http.routers.lab.service=web");
  const held = expect.objectContaining({ name: "http/service/web" });
  await expect.poll(() => readHeldNames(store, traefikNames)).toContainEqual(held);
  await registry.barrier();
  const stored = registry.serviceOfNode("n1", "physics-web") ?? expect.unreachable();
  const admitSync = await loadAdmitSync();
  const refusalOf = (tag: string) => {
    const service = {
      ...stored,
      id: "w",
      name: "w",
      address: "",
      tags: [tag],
    };
    return admitSync(registry, "n1", { full: false, services: [service], checks: [] }).refused.get("w")
      ?.message;
  };
  expect(refusalOf("traefik.http.services.web.loadbalancer.server.port=80")).toContain("has another owner");
  expect(refusalOf("traefik.http.routers.login.rule=Host(`lab.example`) && Path(`/login`)")).toBeUndefined();
});

test.each([
  [true, "Host(`a.example`)"],
  [true, 'Host("a.example", `b.example`) && !PathPrefix(`/a || b)`)'],
  [true, "(Host(`a.example`) || Host(`b.example`)) && (Path(`/`) || Method(`GET`))"],
  [true, "Host(`a.example`) && Path(`/`) || Host(`b.example`)"],
  [false, "PathPrefix(`/`)"],
  [false, "HostRegexp(`.+`)"],
  [false, "Host(`*.example`)"],
  [false, "Host(`a.example`) || Path(`/`)"],
  [false, "Host(`a.example`) && Path(`/`) || Method(`GET`)"],
  [false, "!Host(`a.example`)"],
  [false, "!(Host(`a.example`) && Path(`/`))"],
  [false, 'Path(`Host("a.example")`)'],
  [false, 'Host("l\\x61b.example")'],
  [false, "+"],
])("a tenant's rule is accepted (%s) only if host names bound it: %s", async (isAccepted, rule) => {
  const { text } = await (await open()).register("physics", rule);
  expect(text).toMatch(
    isAccepted ? /^true/ : /router physics could match the requests of others; limit its rule/,
  );
});

test.each([
  [true, "http.services.a.loadbalancer.server.url=http://10.60.0.9:80"],
  [true, "http.middlewares.a.forwardauth.address=http://auth.physics.docker.heddle:9091/verify"],
  [true, "http.routers.a.service=noop@internal"],
  [true, "http.routers.a.middlewares=login@file"],
  [false, "http.services.a.loadbalancer.server.url=http://10.61.0.5"],
  [false, "http.middlewares.a.forwardAuth.address=http://db.genomics.docker.heddle"],
  [false, "http.middlewares.a.forwardauth.address=http://127.0.0.1:8500"],
  [false, "http.routers.a.service=api@internal"],
  [false, "tcp.routers.a.rule=HostSNI(`*`)"],
  [false, "udp.routers.a.entrypoints=dns"],
])("a tenant's tag is accepted (%s) only if it stays within the tenant: %s", async (isAccepted, tag) => {
  expect((await (await open()).withTags("physics", tag)).status).toBe(isAccepted ? 200 : 400);
});

test("a fabric of the previous release keeps such a router until the finish, whose plan names it", async () => {
  const { register, registry, writer, store } = await open();
  await store.txn({ success: [{ op: "delete", key: levelKey }] });
  await registry.barrier();
  expect(await register("physics", "PathPrefix(`/`)")).toMatchObject({ status: 200 });
  await register("genomics", "Host(`own.example`)");
  const migration = closeOpenRouters({ registry, writer });
  expect(await migration.plan()).toEqual([
    expect.stringMatching(/^Remove the service physics-web, because .* first limit its rule/),
  ]);
  await migration.apply();
  expect(registry.servicesOfNode("n1").map(({ id }) => id)).toEqual(["genomics-web"]);
  expect(await migration.plan()).toEqual([]);
});

test("the operator keeps its names while it has no instance", async () => {
  const { register, registry, store, ask, root } = await open();
  const { NameHolder, traefikNames } = await loadNameHolder();
  const onFailure = (error: unknown) => expect.unreachable(String(error));
  const ages = new RunningTime(store, clock);
  const holder = new NameHolder({ store, registry, clock, ages, onFailure }, traefikNames);
  onTestFinished(() => holder.close());
  await register("root", "Host(`www.example`)");
  await expect.poll(() => registry.acl.revisionOf("tenant-hosts/-/0/www.example")).toBeGreaterThan(0);
  await ask(root, "PUT", "/v1/catalog/deregister", { Node: "n1", ServiceID: "root-web" });
  expect((await register("genomics", "Host(`www.example`)")).text).toContain("has another owner");
  expect(await register("root", "Host(`www.example`)")).toMatchObject({ status: 200 });
});

test("a tenant uses the operator's middlewares, and none of another tenant", async () => {
  const { withTags, registry, store } = await open();
  const { NameHolder, traefikNames } = await loadNameHolder();
  const onFailure = (error: unknown) => expect.unreachable(String(error));
  const ages = new RunningTime(store, clock);
  const holder = new NameHolder({ store, registry, clock, ages, onFailure }, traefikNames);
  onTestFinished(() => holder.close());
  await withTags("root", "http.middlewares.zip.compress=true");
  await withTags("physics", "http.middlewares.key.headers.customrequestheaders.x-key=secret");
  const using = async (names: string) =>
    (await withTags("genomics", `http.routers.own.middlewares=${names}`)).text;
  await expect.poll(() => using("zip, key@consulcatalog")).toContain("middleware name key in its tags");
  expect(await using("zip,login@file,later")).toMatch(/^true/);
  expect((await withTags("physics", "http.middlewares.later.compress=true")).text).toContain("another owner");
  const stored = registry.serviceOfNode("n1", "root-web") ?? expect.unreachable();
  const services = [{ ...stored, tags: ["traefik.http.routers.grafana.middlewares=key"] }];
  const { refused } = (await loadAdmitSync())(registry, "n1", { full: false, services, checks: [] });
  expect(refused.get("root-web")?.message).toContain("middleware name key");
});
