/** A module's function runs on complete views. Missing data is named, and wrong results are refused. */
import { describe, expect, test } from "vitest";
import type { Fabric, Render, ServiceOptions } from "../author.ts";
import type { InstanceItem, Item, View } from "../fabric/view.ts";
import { renderLimits } from "../limits.ts";
import { evaluate } from "./evaluate.ts";
import type { FabricData, LastInstances } from "./reads.ts";

function instance(id: string, changes: Partial<InstanceItem> = {}): InstanceItem {
  return {
    node: "n1",
    id,
    name: "web",
    address: `10.0.0.${id}`,
    port: 80,
    tags: [],
    meta: {},
    weights: { passing: 1, warning: 1 },
    status: "passing",
    ...changes,
  };
}

const viewOf = (items: readonly Item[]): View => new Map(items.map((item, at) => [String(at), item]));
const kv = (key: string, value: string) => ({ key, value: Buffer.from(value).toString("base64") });

function data(views: Readonly<Record<string, readonly Item[]>>, last: LastInstances = {}): FabricData {
  return { views: new Map(Object.entries(views).map(([id, items]) => [id, viewOf(items)])), last };
}

async function resultOf(render: Render, fabric: FabricData) {
  return (await evaluate(render, fabric)).result;
}

describe("evaluate()", () => {
  const list: Render = ({ service }) =>
    service("web")
      .map(({ hostPort }) => hostPort)
      .join(" ");

  test("returns the text of a module, with instances in a stable order", async () => {
    const web = [instance("2"), instance("1"), instance("3", { address: "fd00::1" })];
    const result = await resultOf(list, data({ "service web": web }));
    expect(result).toMatchObject({ kind: "rendered", files: { "": "10.0.0.1:80 10.0.0.2:80 [fd00::1]:80" } });
  });

  test("reads each instance a few times, also if the module asks for every service by its name", async () => {
    let reads = 0;
    const names = Array.from({ length: 100 }, (_, at) => `S${at}`);
    const counted = names.map((name) => ({
      ...instance("1"),
      get name() {
        reads++;
        return name;
      },
    }));
    const render: Render = ({ service }) => `${names.flatMap((name) => service(name.toLowerCase())).length}`;
    expect(await resultOf(render, data({ services: counted }))).toMatchObject({ files: { "": "100" } });
    expect(reads).toBeLessThan(10 * names.length);
  });

  test("names everything that is missing at once, and follows it", async () => {
    const render: Render = ({ service, key }) => `${service("web").length}${key("a")}${key("b", "default")}`;
    const first = await evaluate(render, data({}));
    expect(first.result).toMatchObject({ kind: "waiting", isLoading: true });
    expect(first.queries).toEqual([
      { kind: "service", name: "web" },
      { kind: "keys", prefix: "a" },
      { kind: "keys", prefix: "b" },
    ]);
    expect(await resultOf(render, data({ "service web": [], "keys a": [], "keys b": [] }))).toEqual({
      kind: "waiting",
      missing: ["a healthy instance of service web", "key a"],
      isLoading: false,
    });
  });

  test("leaves out and names instances that a load balancer cannot use", async () => {
    const render: Render = ({ service }) =>
      service("web", { usable: true, resolve: true })
        .map(({ hostPort }) => hostPort)
        .join(" ");
    const wrong = [
      instance("1", { port: 0 }),
      instance("2", { address: "x; }" }),
      instance("3", { address: "gone" }),
    ];
    const web = [...wrong, instance("4", { address: "db" })];
    const loading = await evaluate(render, data({ "service web": web }));
    expect([loading.result.kind, loading.warnings]).toEqual(["waiting", undefined]);
    const hosts = { "host gone": [], "host db": ["10.0.0.4", "fd00::4"] };
    const { result, warnings } = await evaluate(render, data({ "service web": web, ...hosts }));
    expect(warnings).toEqual([
      'instance "1" of service web on node n1 is left out: it has no port',
      expect.stringContaining('"x; }" is not an address'),
      expect.stringContaining("gone does not resolve"),
    ]);
    const files = { "": "10.0.0.4:80 [fd00::4]:80" };
    expect(result).toMatchObject({ files });
    const onlyWrong = { "service web": wrong, ...hosts };
    const last = result.kind === "rendered" ? result.last : {};
    expect(await resultOf(render, data(onlyWrong, last))).toMatchObject({ files: { "": "" }, kept: [] });
    const unresolved = { "service web": web, ...hosts, "host db": [] };
    expect(await resultOf(render, data(unresolved, last))).toMatchObject({ files, kept: ["web"] });
    expect(await resultOf(render, data(onlyWrong))).toMatchObject({ code: "RENDER_NO_SERVER" });
  });

  test("discards an error that an empty value caused", async () => {
    const render: Render = ({ service }) => (service("web")[0] as { address: string }).address;
    expect(await resultOf(render, data({ "service web": [] }))).toMatchObject({ kind: "waiting" });
  });

  test("keeps the last instances of a service without a healthy one, unless it may be empty", async () => {
    const before = await resultOf(list, data({ "service web": [instance("1")] }));
    if (before.kind !== "rendered") throw new Error(before.kind);
    const down = { "service web": [instance("1", { status: "critical" })] };
    const after = await resultOf(list, data(down, before.last));
    expect(after).toMatchObject({ files: { "": "10.0.0.1:80" }, kept: ["web"] });
    const allowed: Render = ({ service }) => `${service("web", { allowNone: true }).length}`;
    expect(await resultOf(allowed, data(down, before.last))).toMatchObject({ files: { "": "0" }, kept: [] });
  });

  test("keeps no address that its instance has given up", async () => {
    const all: Render = ({ services }) =>
      services()
        .map(({ instances }) => instances[0]?.hostPort)
        .join();
    for (const render of [list, all]) {
      const before = await resultOf(render, data({ services: [instance("1")] }));
      if (before.kind !== "rendered") throw new Error(before.kind);
      for (const services of [[], [instance("1", { address: "10.0.0.9", status: "critical" })]])
        expect(await resultOf(render, data({ services }, before.last))).toMatchObject({ files: { "": "" } });
    }
  });

  test("services() keeps a service whose instances are critical, and drops one that lost its tag", async () => {
    const render: Render = ({ services }) =>
      services({ tag: "http" })
        .map(({ name, instances }) => `${name}:${instances.length}`)
        .join();
    const tags = ["http"];
    const api = instance("2", { name: "api", tags });
    const before = await resultOf(render, data({ services: [instance("1", { tags }), api] }));
    if (before.kind !== "rendered") throw new Error(before.kind);
    expect(before.files[""]).toBe("api:1,web:1");
    const critical = instance("1", { tags, status: "critical" });
    const after = { services: [critical, { ...api, tags: [] }] };
    expect(await resultOf(render, data(after, before.last))).toMatchObject({ files: { "": "web:1" } });
  });

  test("selects instances by tag and state", async () => {
    const web = [
      instance("1", { tags: ["a"] }),
      instance("2", { status: "warning", weights: { passing: 9, warning: 3 } }),
      instance("3", { status: "critical" }),
    ];
    const ids = async (options: Parameters<Parameters<Render>[0]["service"]>[1]) => {
      const render: Render = ({ service }) =>
        service("WEB", options)
          .map(({ id, weight }) => `${id}:${weight}`)
          .join();
      const result = await resultOf(render, data({ "service web": web }));
      return result.kind === "rendered" ? result.files[""] : result;
    };
    expect(await ids({})).toBe("1:1,2:3");
    expect(await ids({ tag: "a" })).toBe("1:1");
    expect(await ids({ status: ["passing"] })).toBe("1:1");
    expect(await ids({ status: ["passing", "warning", "critical"] })).toBe("1:1,2:3,3:0");
  });

  test("reads all services, keys, nodes and datacenters", async () => {
    const node = { name: "n1", address: "192.0.2.1", alive: true, meta: {} };
    const views = {
      services: [instance("1", { tags: ["x"] }), instance("2", { name: "api", tags: ["y", "y"] })],
      "keys app/": [kv("app/b", "2"), kv("app/a", "é"), kv("app/", "")],
      nodes: [node],
      datacenters: ["dc1"],
    };
    const render: Render = ({ services, keys, nodes, datacenters }) =>
      JSON.stringify([
        services().map(({ name, tags, instances }) => [name, tags, instances.length]),
        keys("app/"),
        nodes(),
        datacenters(),
      ]);
    const result = await resultOf(render, data(views));
    if (result.kind !== "rendered") throw new Error(JSON.stringify(result));
    expect(JSON.parse(result.files[""] ?? "")).toEqual([
      [
        ["api", ["y"], 1],
        ["web", ["x"], 1],
      ],
      { a: "é", b: "2" },
      [node],
      ["dc1"],
    ]);
  });

  test.each([
    [undefined, "it returned undefined; return a text"],
    [["a"], "it returned an array"],
    [{}, "it returned an object without files"],
    [{ "a.cfg": "" }, 'it returned the path "a.cfg"; use absolute paths'],
    [{ "/etc/../a": "" }, 'it returned the path "/etc/../a"'],
    [{ "/etc/a": 1 }, "it returned a number for /etc/a; return a text"],
  ])("refuses the result %j", async (value, message) => {
    const result = await resultOf(() => value as never, data({}));
    expect(result).toEqual({ kind: "failed", message: expect.stringContaining(message) });
  });
});

describe.each(["service", "services"])("%s() of another datacenter", (call) => {
  const instancesOf = (fabric: Fabric, options: ServiceOptions) =>
    call === "service"
      ? fabric.service("web", options)
      : fabric.services(options).flatMap(({ instances }) => instances);
  const ids =
    (options: ServiceOptions = {}): Render =>
    (fabric) =>
      ["dc1", "dc2"]
        .flatMap((datacenter) => instancesOf(fabric, { ...options, datacenter }))
        .map(({ id }) => id)
        .join();
  const views = { datacenters: ["dc1", "dc2"], services: [instance("1")], "linked dc2": ["web"] };
  const down = (last: LastInstances) => ({
    ...data({ ...views, services: [instance("3")], "linked dc2": [], "linked dc2 web": [] }, last),
    unreachable: new Set(["dc2"]),
  });

  test("returns its instances, and keeps them beside local changes while the link is down", async () => {
    expect(await resultOf(ids(), data(views))).toMatchObject({ kind: "waiting", isLoading: true });
    let result = await resultOf(ids(), data({ ...views, "linked dc2 web": [instance("2")] }));
    expect(result).toMatchObject({ files: { "": "1,2" } });
    for (let round = 0; round < 2; round++) {
      result = await resultOf(ids(), down(result.kind === "rendered" ? result.last : {}));
      expect(result).toMatchObject({ files: { "": "3,2" }, kept: ["web@dc2"], unreachable: ["dc2"] });
    }
  });

  test("waits for a link that is down or unknown, unless none is allowed", async () => {
    for (const fabric of [down({}), data({ datacenters: ["dc1"], services: [instance("3")] })]) {
      const missing = ["a working link to datacenter dc2"];
      expect(await resultOf(ids(), fabric)).toEqual({ kind: "waiting", missing, isLoading: false });
      expect(await resultOf(ids({ allowNone: true }), fabric)).toMatchObject({ files: { "": "3" } });
    }
  });
});

test("refuses to follow more than linkedServicesMax services of other datacenters", async () => {
  const names = Array.from({ length: renderLimits.linkedServicesMax + 1 }, (_, at) => `s${at}`);
  const loaded = Object.fromEntries(names.map((name) => [`linked dc2 ${name}`, []]));
  const fabric = data({ datacenters: ["dc1", "dc2"], "linked dc2": names, ...loaded });
  const result = await resultOf(({ services }) => services({ datacenter: "dc2" }).join(), fabric);
  expect(result).toMatchObject({ kind: "failed", message: expect.stringContaining("read fewer") });
});
