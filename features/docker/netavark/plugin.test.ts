/** podman's calls against the in-memory node: arguments and JSON in, JSON out. */
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { onDefect } from "../../../base/defects/index.ts";
import { type EndpointRig, endpointRig, rigNetns, traces } from "../../../test/lab/endpoint-rig.ts";
import type { Podman } from "./container-settings.ts";
import { NetavarkPlugin } from "./plugin.ts";

let rig: EndpointRig;
let plugin: NetavarkPlugin;
/** The containers and the networks that podman has, by their names. */
let specs: Record<string, object>;
let networks: Record<string, object>;

beforeEach(async () => {
  rig = await endpointRig();
  specs = { c1: {} };
  networks = {};
  const podman: Podman = {
    spec: async (name) => specs[name] && JSON.stringify(specs[name]),
    imageLabels: async () => JSON.stringify({ app: "vendor", tier: "a" }),
    network: async (name) => networks[name] && JSON.stringify(networks[name]),
  };
  plugin = new NetavarkPlugin({ ...rig, podman, version: "1.2.3" });
});

const network = { name: "web", id: "2f25", driver: "heddle", internal: false, subnets: null, options: null };
const container = {
  container_id: "c1",
  container_name: "first",
  network,
  network_options: { interface_name: "eth0", aliases: ["c1"] },
  port_mappings: null,
};

async function call(words: readonly string[], input?: object): Promise<{ status: number; answer: unknown }> {
  const stdin = input === undefined ? "" : JSON.stringify(input);
  const { status, stdout } = await plugin.answer(
    Buffer.from(`${words.map((word) => `${word}\0`).join("")}\0${stdin}`),
  );
  return { status, answer: stdout === "" ? undefined : JSON.parse(stdout) };
}

const setup = (more: object = {}) => call(["setup", rigNetns], { ...container, ...more });

test("setup gives the container an interface, and teardown removes it, also when repeated", async () => {
  expect(await setup()).toEqual({
    status: 0,
    answer: {
      dns_search_domains: [],
      dns_server_ips: ["169.254.1.1"],
      interfaces: {
        eth0: {
          mac_address: expect.stringMatching(/^([0-9a-f]{2}:){5}/),
          subnets: [{ ipnet: "10.1.0.1/32", gateway: "169.254.1.1" }],
        },
      },
    },
  });
  for (let times = 0; times < 2; times++)
    expect(await call(["teardown", rigNetns], container)).toEqual({ status: 0, answer: undefined });
  expect(await traces(rig)).toEqual([]);
});

test("setup refuses a network of podman that was made for a tenant's earlier network of the name", async () => {
  const { answer } = await call(["create"], network);
  expect((await setup({ network: answer })).status).toBe(0);
  await call(["teardown", rigNetns], container);
  const refused = await setup({ network: { ...network, options: { network_mark: "web/1" } } });
  expect(refused.answer).toEqual({ error: expect.stringContaining("podman network rm web") });
  expect(await traces(rig)).toEqual([]);
});

describe("the settings of a container", () => {
  const settings = () => rig.endpoints.list()[0]?.request.podman;
  const requesting = (more: object) => ({ network_options: { interface_name: "eth0", ...more } });

  test("have its labels, which replace neither its name nor an option of the network", async () => {
    specs["c1"] = { labels: { app: "db", tier: "a", K8S_POD_NAME: "other", "heddle.service": "db" } };
    await setup(requesting({ options: { tier: "b" } }));
    const labels = { app: "db", tier: "b", K8S_POD_NAME: "first", "heddle.service": "db" };
    expect(settings()).toEqual({ labels, ownLabels: labels, asksForService: true });
  });

  test("tell its own labels from those of its image", async () => {
    specs["c1"] = { image: "i1", labels: { app: "vendor", tier: "b" } };
    await setup();
    expect(settings()?.ownLabels).toEqual({ tier: "b", K8S_POD_NAME: "first" });
  });

  test.each(["first-main", "main", "first-first"])("have those of its pod's container %s", async (member) => {
    const other = { pod: "p2", labels: { app: "other" } };
    specs = {
      c1: { pod: "p1" },
      "first-main": other,
      main: other,
      [member]: { pod: "p1", labels: { app: "db" } },
    };
    await setup(requesting({ aliases: ["main", "c1", "first"] }));
    const labels = { app: "db", K8S_POD_NAME: "first" };
    expect(settings()).toEqual({ labels, ownLabels: labels, isPod: true });
  });

  test.each([
    ["does not know it", {}, /no such container/],
    ["answers something else", { c1: { labels: ["app"] } }, /not a specification/],
  ])("have no labels if podman %s, and the container still starts", async (_, known, why) => {
    specs = known;
    expect((await setup()).status).toBe(0);
    expect(settings()).toEqual({ failure: expect.stringMatching(why) });
  });

  test("have the options of the network as labels if podman reports none", async () => {
    specs = {};
    await setup(requesting({ options: { app: "db" } }));
    expect(settings()?.labels).toEqual({ app: "db", K8S_POD_NAME: "first" });
  });

  const heddle = "169.254.1.1";
  test.each([
    [{ dns_enabled: false }, [], undefined],
    [{ dns_enabled: true }, [], "other"],
    [{ dns_enabled: true }, ["--dns", heddle], "heddle"],
    [{ dns_enabled: true, network_dns_servers: [heddle] }, [], "heddle"],
    [{ dns_enabled: true, network_dns_servers: [heddle] }, ["--dns=192.0.2.1"], "other"],
    [{ dns_enabled: true, internal: true, network_dns_servers: [heddle] }, [], "none"],
  ])("beside the network %j, with %j, have the upstream %s", async (plain, options, upstream) => {
    networks = { plain };
    const command = ["dig", "--dns", "192.0.2.9"];
    const containerCreateCommand = ["podman", "run", ...options, "box", ...command];
    specs["c1"] = { Networks: { web: {}, plain: {} }, command, containerCreateCommand };
    const { answer } = await setup();
    expect(settings()?.aardvark?.upstream).toBe(upstream);
    expect(answer).toMatchObject(
      upstream === "heddle"
        ? { dns_server_ips: [], dns_search_domains: ["web.docker.heddle"] }
        : { dns_server_ips: options.length > 0 ? [] : [heddle], dns_search_domains: [] },
    );
  });

  test.each([
    [false, []],
    [true, [heddle]],
  ])("with --dns and ignoresOwnDns=%s, give it the name servers %j", async (ignoresOwnDns, servers) => {
    const spec = JSON.stringify({ containerCreateCommand: ["podman", "run", "--dns", "192.0.2.53", "box"] });
    const podman = {
      spec: async () => spec,
      imageLabels: async () => undefined,
      network: async () => undefined,
    };
    plugin = new NetavarkPlugin({ ...rig, podman, version: "", ignoresOwnDns });
    expect((await setup()).answer).toMatchObject({ dns_server_ips: servers });
  });
});

test("info returns the versions", async () => {
  expect(await call(["info"])).toEqual({ status: 0, answer: { version: "1.2.3", api_version: "1.0.0" } });
});

describe("create", () => {
  test("binds podman's network to the Heddle network of the same name, which manages addresses and DNS", async () => {
    const { answer } = await call(["create"], { ...network, dns_enabled: true });
    expect(answer).toMatchObject({
      ...network,
      subnets: [],
      options: { network: "web" },
      dns_enabled: false,
      ipam_options: { driver: "none" },
    });
  });

  test.each([
    ["a network that is not there", { name: "none" }, /no network "none"; create it with/],
    ["a subnet", { subnets: [{ subnet: "10.0.0.0/8" }] }, /omit --subnet/],
    ["a route", { routes: [{ destination: "10.9.0.0/16", gateway: "10.1.0.1" }] }, /omit --route/],
    ["a DNS server", { network_dns_servers: ["10.9.0.53"] }, /omit --dns/],
    ["an option without effect", { options: { metric: "5" } }, /-o "metric" has no effect/],
    ["an interface name", { network_interface: "br0" }, /omit --interface-name/],
    ["DHCP", { ipam_options: { driver: "dhcp" } }, /omit --ipam-driver/],
    ["IPv6 that the network lacks", { ipv6_enabled: true }, /omit --ipv6/],
    ["an MTU that is none", { options: { mtu: "many" } }, /options.mtu/],
  ])("refuses %s in one sentence", async (_, more, says) => {
    expect(await call(["create"], { ...network, ...more })).toEqual({
      status: 1,
      answer: { error: expect.stringMatching(says) },
    });
  });
});

describe("an option that restricts access", () => {
  const useNetwork = (view: object) => {
    plugin = new NetavarkPlugin({
      ...rig,
      version: "",
      networks: { network: () => ({ pools: [], ...view }) },
    });
  };

  test.each([
    [{ internal: true }, { policy: "isolated" }, "--policy internal"],
    [{ options: { isolate: "true" } }, { policy: "open" }, "--policy isolated"],
    [{ options: { isolate: "strict" } }, { policy: "isolated" }, "--separate"],
    [{ options: { vrf: "red" } }, { policy: "internal" }, "omit -o vrf"],
    [{ options: { "com.docker.network.bridge.enable_icc": "false" } }, {}, "without that option"],
    [{ options: { "com.docker.network.bridge.host_binding_ipv4": "127.0.0.1" } }, {}, "in each -p"],
  ])("%j is refused in the network %j, also if podman's network exists", async (option, view, cure) => {
    useNetwork(view);
    const refusal = { status: 1, answer: { error: expect.stringContaining(cure) } };
    expect(await call(["create"], { ...network, ...option })).toEqual(refusal);
    expect(await setup({ network: { ...network, ...option } })).toEqual(refusal);
    expect(await traces(rig)).toEqual([]);
  });

  test("isolate is refused for a new network that is only a part of Heddle's", async () => {
    useNetwork({ policy: "isolated", separate: true });
    const isolated = { ...network, options: { isolate: "true", network: "web" } };
    expect((await call(["create"], isolated)).status).toBe(0);
    const { answer } = await call(["create"], { ...isolated, name: "front" });
    expect(answer).toEqual({ error: expect.stringContaining("-o isolate cannot keep") });
    expect((await setup({ network: { ...isolated, name: "front" } })).status).toBe(0);
  });

  test.each([
    [{ internal: true }, { policy: "internal" }, 0],
    [{ options: { isolate: "strict" } }, { policy: "isolated", separate: true }, 1],
    [{ options: { isolate: "false", metric: "5" } }, { policy: "open" }, 1],
  ])("%j is accepted in the network %j, with %d published ports", async (option, view, count) => {
    useNetwork(view);
    const ports = [{ host_port: 8080, container_port: 80, protocol: "tcp" }];
    expect((await setup({ network: { ...network, ...option }, port_mappings: ports })).status).toBe(0);
    expect(rig.endpoints.published()).toHaveLength(count);
  });
});

test("addresses, MAC, MTU and published ports match podman's request", async () => {
  await setup({
    network: { ...network, name: "shop", options: { network: "default", mtu: "1400" } },
    network_options: { interface_name: "eth1", static_ips: ["10.1.0.4"], static_mac: "02:00:00:00:00:04" },
    port_mappings: [{ host_ip: "", host_port: 8080, container_port: 80, protocol: "tcp,udp", range: 2 }],
  });
  expect(rig.endpoints.links()).toMatchObject([
    { ifname: "eth1", addresses: ["10.1.0.4"], mac: "02:00:00:00:00:04", mtu: 1400 },
  ]);
  expect(rig.endpoints.published().map(({ protocol, hostPort, port }) => [protocol, hostPort, port])).toEqual(
    [
      ["tcp", 8080, 80],
      ["tcp", 8081, 81],
      ["udp", 8080, 80],
      ["udp", 8081, 81],
    ],
  );
});

test("the container's name and options of the network are its labels for network policies", async () => {
  await setup({ network_options: { interface_name: "eth0", options: { app: "web" } } });
  const [endpoint] = rig.endpoints.list();
  expect(endpoint?.request.labels).toEqual({ K8S_POD_NAME: "first", app: "web" });
});

test.each([
  ["an unknown command", ["remove"], {}, /command "remove" is unknown/],
  ["no command", [], {}, /command "" is unknown/],
  ["no JSON", ["setup", rigNetns], undefined, /not JSON/],
  ["no container", ["setup", rigNetns], {}, /container_id/],
])("%s is an error in one sentence", async (_, words, input, says) => {
  expect(await call(words, input)).toEqual({ status: 1, answer: { error: expect.stringMatching(says) } });
});

test("a defect fails only its call, and is reported", async () => {
  const defects = vi.fn();
  onTestFinished(onDefect(defects));
  vi.spyOn(rig.endpoints, "attach").mockRejectedValueOnce(new TypeError("planted"));
  expect(await setup()).toMatchObject({ status: 1, answer: { error: "planted" } });
  expect(await setup()).toMatchObject({ status: 0 });
  expect(defects.mock.calls).toMatchObject([[{ action: "answer a call of netavark" }]]);
});
