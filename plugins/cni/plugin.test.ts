/** The protocol from a runtime's view: requests in, status and JSON out, on top of the in-memory node. */
import * as fc from "fast-check";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { parseCidr } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { onDefect } from "../../base/defects/index.ts";
import { type EndpointRig, endpointRig, rigNetns, traces } from "../../test/lab/endpoint-rig.ts";
import type { CniAnswer } from "./answer.ts";
import { CniPlugin, type CniPluginOptions } from "./plugin.ts";
import { parseRequest } from "./request.ts";
import { cniVersions } from "./version.ts";

/** Inverse of `parseRequest`: a call as the plugin binary sends it. */
function formatRequest(variables: Readonly<Record<string, string>>, stdin: string): Buffer {
  const lines = Object.entries(variables).map(([name, value]) => `${name}=${value}\0`);
  return Buffer.from(`${lines.join("")}\0${stdin}`);
}

let rig: EndpointRig;
let plugin: CniPlugin;

beforeEach(async () => {
  rig = await endpointRig();
  plugin = new CniPlugin({ ...rig, clock: systemClock });
});

const env = {
  CNI_COMMAND: "ADD",
  CNI_CONTAINERID: "c1",
  CNI_NETNS: rigNetns,
  CNI_IFNAME: "eth0",
  CNI_PATH: "/opt/cni/bin",
};
const config = { cniVersion: "1.1.0", name: "heddle", type: "heddle" };

function ask(variables: Record<string, string>, stdin: unknown = config): Promise<CniAnswer> {
  return plugin.answer(formatRequest(variables, typeof stdin === "string" ? stdin : JSON.stringify(stdin)));
}

function run(command: string, more: object = {}, variables: Record<string, string> = {}): Promise<CniAnswer> {
  return ask({ ...env, CNI_COMMAND: command, ...variables }, { ...config, ...more });
}

// biome-ignore lint/suspicious/noExplicitAny: the shape is what the tests assert
async function add(more: object = {}, variables: Record<string, string> = {}): Promise<any> {
  const { status, stdout } = await run("ADD", more, variables);
  expect(status, stdout).toBe(0);
  return JSON.parse(stdout);
}

const fail = (answer: CniAnswer) => ({ status: answer.status, ...JSON.parse(answer.stdout) });

describe("ADD", () => {
  test("returns interfaces, addresses, routes and name servers in 1.1.0", async () => {
    const result = await add();
    const [host, container] = result.interfaces;
    expect(result).toEqual({
      cniVersion: "1.1.0",
      interfaces: [
        { name: expect.stringMatching(/^hd[0-9a-f]{12}$/), mac: host.mac, mtu: 1450 },
        { name: "eth0", mac: container.mac, mtu: 1450, sandbox: rigNetns },
      ],
      ips: [{ address: "10.1.0.1/32", gateway: "169.254.1.1", interface: 1 }],
      routes: [{ dst: "0.0.0.0/0", gw: "169.254.1.1" }],
      dns: { nameservers: ["169.254.1.1"] },
    });
  });

  test("returns the format of each version, also of those before `interfaces`", async () => {
    const results = await Promise.all(cniVersions.map((cniVersion) => add({ cniVersion })));
    expect(results.map(({ cniVersion }) => cniVersion)).toEqual(cniVersions);
    const [first, , third, , fifth, sixth, seventh] = results;
    expect(first.ip4).toEqual({
      ip: "10.1.0.1/32",
      gateway: "169.254.1.1",
      routes: [{ dst: "0.0.0.0/0", gw: "169.254.1.1" }],
    });
    expect([third, fifth, sixth].map(({ ips }) => ips[0].version)).toEqual(["4", "4", undefined]);
    expect([sixth, seventh].map(({ interfaces }) => interfaces[1].mtu)).toEqual([undefined, 1450]);
  });

  test("treats a configuration without cniVersion as version 0.1.0, like libcni", async () => {
    expect((await add({ cniVersion: undefined })).cniVersion).toBe("0.1.0");
  });

  test("repeated with the same parameters returns the same result", async () => {
    expect(await add()).toEqual(await add());
  });

  test("repeated with another network is error 103", async () => {
    await add();
    expect(fail(await run("ADD", { network: "web" }))).toMatchObject({ status: 1, code: 103 });
  });

  test("assigns the address and MAC requested by capability, args or CNI_ARGS", async () => {
    const asked = { ips: ["10.1.0.4/24"], mac: "02:00:00:00:00:44" };
    const byCapability = await add({ runtimeConfig: asked });
    expect(byCapability.ips[0].address).toBe("10.1.0.4/32");
    expect(byCapability.interfaces[1].mac).toBe("02:00:00:00:00:44");
    await run("DEL");
    expect((await add({ args: { cni: { ips: ["10.1.0.5"] } } })).ips[0].address).toBe("10.1.0.5/32");
    await run("DEL");
    const byArgs = await add(
      {},
      { CNI_ARGS: "IgnoreUnknown=1;K8S_POD_NAME=x;IP=10.1.0.6;MAC=02:00:00:00:00:66" },
    );
    expect(byArgs.ips[0].address).toBe("10.1.0.6/32");
    expect(byArgs.interfaces[1].mac).toBe("02:00:00:00:00:66");
  });

  test("records the labels of args and CNI_ARGS for network policies", async () => {
    const labels = [{ key: "app", value: "web" }];
    await add({ args: { cni: { labels } } }, { CNI_ARGS: "IgnoreUnknown=1;K8S_POD_NAME=x" });
    const [endpoint] = rig.endpoints.list();
    expect(endpoint?.request.labels).toMatchObject({ app: "web", K8S_POD_NAME: "x" });
    const wrong = await run("ADD", { args: { cni: { labels: ["web"] } } }, { CNI_CONTAINERID: "c2" });
    expect(fail(wrong)).toMatchObject({ code: 7, msg: expect.stringContaining("args.cni.labels") });
  });

  test("of an address in use is error 102", async () => {
    await add();
    const second = { CNI_CONTAINERID: "c2" };
    expect(fail(await run("ADD", { runtimeConfig: { ips: ["10.1.0.1"] } }, second))).toMatchObject({
      code: 102,
    });
  });

  test("into a missing namespace is error 3 and leaves nothing behind", async () => {
    expect(fail(await run("ADD", {}, { CNI_NETNS: "/run/netns/gone" }))).toMatchObject({
      status: 1,
      code: 3,
    });
    expect(await traces(rig)).toEqual([]);
  });

  test("refuses an MTU that is too small for IPv6 where the network has it", async () => {
    const pools = [{ cidr: parseCidr("10.1.0.0/29") }, { cidr: parseCidr("fd00::/64") }];
    plugin = new CniPlugin({ ...rig, networks: { network: () => ({ pools }) }, clock: systemClock });
    expect(fail(await run("ADD", { mtu: 1000 }))).toMatchObject({
      code: 7,
      msg: expect.stringContaining("mtu 1000 is too small for IPv6"),
    });
    expect(await traces(rig)).toEqual([]);
  });

  test("reports an interface name that exists in the container", async () => {
    const container = await rig.kernel.inside(rigNetns);
    await container.apply([{ op: "link.create", link: { kind: "bridge", name: "eth0" } }]);
    expect(fail(await run("ADD")).msg).toMatch(/already has an interface eth0; remove it/);
  });

  test("gives podman three name servers and a search domain, unless the configuration has its own", async () => {
    const podman = { CNI_ARGS: "IgnoreUnknown=1;K8S_POD_NAME=db" };
    const nameservers = ["169.254.1.1"];
    expect((await add({}, podman)).dns).toEqual({
      nameservers: [...nameservers, ...nameservers, ...nameservers],
      search: ["default.docker.heddle"],
    });
    expect((await add({ dns: { nameservers } }, podman)).dns).toEqual({ nameservers });
    await run("DEL");
    const pod = { CNI_ARGS: `${podman.CNI_ARGS};K8S_POD_NAMESPACE=shop` };
    expect((await add({}, pod)).dns).toEqual({ nameservers });
  });

  test("uses the MTU and DNS of the configuration", async () => {
    const dns = { nameservers: ["10.0.0.53"], search: ["example.org"] };
    const result = await add({ mtu: 1300, dns });
    expect(result.interfaces[1].mtu).toBe(1300);
    expect(result.dns).toEqual(dns);
  });

  test("uses the given network, else the one with the configuration's name, and default for the name heddle", async () => {
    const networkOf = () => rig.endpoints.list()[0]?.request.network;
    await add({ network: "web" });
    expect(networkOf()).toBe("web");
    await run("DEL");
    await add({ name: "web" });
    expect(networkOf()).toBe("web");
    await run("DEL");
    await add();
    expect(networkOf()).toBe("default");
  });

  test.each([
    [
      { name: "wbe" },
      /has no key "network", and no network has its name/,
      { name: "wbe", network: "default" },
    ],
    [{ ipMasq: false, hairpinMode: true }, /without effect in Heddle: "ipMasq", "hairpinMode"; remove/, {}],
    [
      { ipam: { subnet: "10.9.0.0/24", routes: [{ dst: "10.8.0.0/16" }] } },
      /"ipam.subnet", "ipam.routes"/,
      {},
    ],
    [{ runtimeConfig: { dns: { servers: ["192.0.2.53"] } } }, /"capabilities.dns"/, {}],
  ])("refuses %j once the upgrade is finished, and works after the fix", async (flawed, says, fixed) => {
    expect(fail(await run("ADD", flawed))).toMatchObject({ code: 7, msg: expect.stringMatching(says) });
    expect(await traces(rig)).toEqual([]);
    await add(fixed);
    await run("DEL");
    const tolerates = vi.fn(() => true);
    plugin = new CniPlugin({ ...rig, clock: systemClock, tolerates });
    await add(flawed);
    expect(tolerates.mock.calls).toEqual([[expect.stringMatching(says)]]);
  });

  test("accepts the keys that runtimes add, and comments", async () => {
    const runtimeConfig = { cgroupPath: "/pod", "io.kubernetes.cri.pod-annotations": { a: "b" } };
    await add({ runtimeConfig, args: {}, deviceID: "0", "cni.dev/next": 1, _comment: "", cniVersions });
  });

  test.each([
    ["its successor", { network: "web" }, { createdAtMs: 2 }],
    ["default", { name: "web" }, undefined],
  ])("a list of a removed tenant does not lead into %s", async (_, list, successor) => {
    const view = rig.networks.network("default") ?? { pools: [] };
    const ofTenant = {
      ...view,
      labels: { "heddle.io/tenant": "web" },
      createdAtMs: 1,
      generation: Number.MAX_SAFE_INTEGER,
    };
    const startAgent = (web: typeof view | undefined) => {
      const networks = { network: (name: string) => (name === "web" ? web : rig.networks.network(name)) };
      plugin = new CniPlugin({ ...rig, networks, clock: systemClock, tolerates: () => true });
    };
    startAgent(ofTenant);
    await add(list);
    // The previous release leaves no mark.
    if (successor) await rig.store.txn({ success: [{ op: "delete", key: "cni-marks/heddle/web" }] });
    await run("DEL", list);
    startAgent(successor && { ...ofTenant, ...successor });
    const refusal = { code: 7, msg: expect.stringContaining('a new "name"') };
    expect(fail(await run("ADD", list))).toMatchObject(refusal);
    await add({ ...list, name: "second" });
    await run("DEL", { ...list, name: "second" });
    expect(fail(await run("ADD", list))).toMatchObject(refusal);
  });

  test("leads into a network that the same tenant has created again", async () => {
    const startAgent = (createdAtMs: number, owner: string) => {
      const labels = { "heddle.io/tenant": "web" };
      const web = {
        ...rig.networks.network("default"),
        labels,
        createdAtMs,
        generation: Number.MAX_SAFE_INTEGER,
      };
      const networks = { network: () => web as never, identityOfTenant: () => owner };
      plugin = new CniPlugin({ ...rig, networks, clock: systemClock, tolerates: () => true });
    };
    const own = { network: "web" };
    for (const createdAtMs of [1, 2]) {
      startAgent(createdAtMs, "web/1");
      await add(own);
      await run("DEL", own);
    }
    startAgent(3, "web/3");
    expect(fail(await run("ADD", own)).msg).toContain('a new "name"');
  });
});

async function exhaust(): Promise<void> {
  for (let n = 1; n <= 6; n++)
    await rig.addresses.allocate({ network: "default", owner: { containerId: `x${n}`, ifname: "eth0" } });
}

test("an exhausted pool is error 101 for ADD and 50 for STATUS, and both errors name the pool", async () => {
  expect(await run("STATUS")).toEqual({ status: 0, stdout: "" });
  await exhaust();
  expect(fail(await run("ADD"))).toMatchObject({
    status: 1,
    code: 101,
    msg: expect.stringContaining("10.1.0.0/29"),
  });
  expect(fail(await run("STATUS"))).toMatchObject({
    status: 1,
    code: 50,
    msg: expect.stringContaining("10.1.0.0/29"),
    details: expect.stringContaining("IPAM_POOL_EXHAUSTED"),
  });
});

describe("DEL", () => {
  test("removes everything, and succeeds when repeated", async () => {
    await add();
    expect(await run("DEL")).toEqual({ status: 0, stdout: "" });
    expect(await run("DEL")).toEqual({ status: 0, stdout: "" });
    expect(await traces(rig)).toEqual([]);
  });

  test("succeeds for any CNI_NETNS and CNI_ARGS", async () => {
    await add();
    expect((await run("DEL", {}, { CNI_NETNS: "dummy", CNI_ARGS: "dummy" })).status).toBe(0);
    expect(await traces(rig)).toEqual([]);
  });

  test("needs no CNI_NETNS and no namespace", async () => {
    await add();
    rig.kernel.removeNetns(rigNetns);
    expect(await ask({ CNI_COMMAND: "DEL", CNI_CONTAINERID: "c1", CNI_IFNAME: "eth0" })).toEqual({
      status: 0,
      stdout: "",
    });
    expect(await traces(rig)).toEqual([]);
  });
});

test("DEL succeeds with a configuration that ADD refused", async () => {
  for (const more of [
    { mtu: 10 },
    { runtimeConfig: { portMappings: [{ hostPort: 80 }] } },
    { ipam: { type: "x" } },
  ]) {
    expect((await run("ADD", more)).status).toBe(1);
    expect(await run("DEL", more)).toEqual({ status: 0, stdout: "" });
  }
});

test("STATUS reports that no container can be added when it takes too long", async () => {
  const addresses = { assertCanAllocate: () => new Promise<void>(() => undefined) };
  plugin = new CniPlugin({ ...rig, addresses, clock: systemClock, deadlineMs: 10 });
  expect(fail(await run("STATUS"))).toMatchObject({
    code: 50,
    details: expect.stringContaining("ENDPOINT_DEADLINE"),
  });
});

test("the observer is notified of every call, with its error", async () => {
  const notified: [unknown, string, boolean][] = [];
  const onAnswer: CniPluginOptions["onAnswer"] = ({ command, containerId, error }) =>
    notified.push([command, containerId, error === undefined]);
  plugin = new CniPlugin({ ...rig, clock: systemClock, onAnswer });
  await run("ADD");
  await run("ADD", { network: "none" });
  await plugin.answer(Buffer.of(1));
  expect(notified).toEqual([
    ["ADD", "c1", true],
    ["ADD", "c1", false],
    [undefined, "", false],
  ]);
});

describe("CHECK", () => {
  test("accepts the result of ADD, and additions by chained plugins", async () => {
    const result = await add();
    const later = {
      ...result,
      ips: [...result.ips, { address: "192.0.2.1/24" }],
      interfaces: [...result.interfaces, { name: "ifb0" }],
    };
    expect(await run("CHECK", { prevResult: result })).toEqual({ status: 0, stdout: "" });
    expect(await run("CHECK", { prevResult: later })).toEqual({ status: 0, stdout: "" });
  });

  test.each<[string, number, (result: { ips: object[]; interfaces: object[] }) => object]>([
    ["no prevResult", 7, () => ({})],
    ["a prevResult that is none", 7, () => ({ prevResult: { ips: "x" } })],
    ["a prevResult without the address", 104, (result) => ({ prevResult: { ...result, ips: [] } })],
    ["a prevResult without the interface", 104, (result) => ({ prevResult: { ...result, interfaces: [] } })],
  ])("refuses %s with error %i", async (_what, code, change) => {
    const result = await add();
    expect(fail(await run("CHECK", change(result)))).toMatchObject({ status: 1, code });
  });

  test("detects missing kernel state that is not restored", async () => {
    const prevResult = await add();
    await rig.kernel.apply([{ op: "link.delete", link: prevResult.interfaces[0].name }]);
    expect(fail(await run("CHECK", { prevResult }))).toMatchObject({ code: 104 });
  });

  test("waits for kernel state that is restored", async () => {
    const prevResult = await add();
    await rig.kernel.apply([{ op: "link.delete", link: prevResult.interfaces[0].name }]);
    const checked = run("CHECK", { prevResult });
    await add();
    expect(await checked).toEqual({ status: 0, stdout: "" });
  });

  test("of an unknown container is error 3", async () => {
    expect(fail(await run("CHECK", { prevResult: {} }))).toMatchObject({ code: 3 });
  });
});

describe("GC", () => {
  const valid = (...ids: string[]) => ({
    "cni.dev/valid-attachments": ids.map((containerID) => ({ containerID, ifname: "eth0" })),
  });

  test("removes endpoints that this network's runtime does not list, and no others", async () => {
    rig.kernel.addNetns("/run/netns/c2");
    rig.kernel.addNetns("/run/netns/c3");
    await add();
    await add({}, { CNI_CONTAINERID: "c2", CNI_NETNS: "/run/netns/c2" });
    await add({ name: "other", network: "default" }, { CNI_CONTAINERID: "c3", CNI_NETNS: "/run/netns/c3" });
    await rig.endpoints.attach({
      containerId: "d1",
      ifname: "eth0",
      network: "default",
      origin: { plugin: "docker", name: config.name },
      form: { kind: "addresses" },
      addresses: [],
    });
    expect(await run("GC", valid("c1"))).toEqual({ status: 0, stdout: "" });
    expect(
      rig.endpoints
        .list()
        .map(({ request }) => request.containerId)
        .toSorted(),
    ).toEqual(["c1", "c3", "d1"]);
  });

  test("continues after an error and reports it", async () => {
    rig.kernel.addNetns("/run/netns/c2");
    await add();
    await add({}, { CNI_CONTAINERID: "c2", CNI_NETNS: "/run/netns/c2" });
    rig.kernel.failAt(1);
    expect(fail(await run("GC", valid()))).toMatchObject({ status: 1, code: 100 });
    expect(rig.endpoints.list()).toHaveLength(1);
    expect(await run("GC", valid())).toEqual({ status: 0, stdout: "" });
    expect(await traces(rig)).toEqual([]);
  });

  test.each(["cni.dev/valid-attachments", "cni.dev/attachments"])(
    "takes null for no attachments in %s, as versions of libcni write it",
    async (key) => {
      await add();
      expect(await run("GC", { [key]: null })).toEqual({ status: 0, stdout: "" });
      expect(await traces(rig)).toEqual([]);
    },
  );

  test("without valid-attachments removes nothing", async () => {
    await add();
    expect(fail(await run("GC"))).toMatchObject({ code: 7 });
    expect(rig.endpoints.list()).toHaveLength(1);
  });
});

describe("published ports", () => {
  const mapping = (more: object = {}) => ({ hostPort: 8080, containerPort: 80, protocol: "tcp", ...more });
  const ports = (...portMappings: object[]) => ({ runtimeConfig: { portMappings } });

  test("lead to the container until DEL", async () => {
    const first = mapping();
    const second = mapping({ protocol: "UDP", hostIP: "127.0.0.1", hostPort: 53 });
    await add(ports(first, second, mapping({ hostPort: 0 })));
    expect(rig.endpoints.published()).toEqual([
      { protocol: "tcp", hostPort: 8080, port: 80, ip: "10.1.0.1" },
      { protocol: "udp", hostPort: 53, port: 80, ip: "10.1.0.1", hostIp: "127.0.0.1" },
    ]);
    expect((await run("DEL")).status).toBe(0);
    expect(rig.endpoints.published()).toEqual([]);
  });

  test("are accepted in containerd's spelling", async () => {
    await add(ports({ HostPort: 8080, ContainerPort: 80, Protocol: "tcp", HostIP: "" }));
    expect(rig.endpoints.published()).toEqual([
      { protocol: "tcp", hostPort: 8080, port: 80, ip: "10.1.0.1" },
    ]);
  });

  test("of every address of one family lead to containers of that family", async () => {
    await add(ports(mapping({ hostIP: "0.0.0.0" }), mapping({ hostIP: "::", hostPort: 81 })));
    expect(rig.endpoints.published()).toEqual([
      { protocol: "tcp", hostPort: 8080, port: 80, ip: "10.1.0.1" },
    ]);
  });

  test("are passed for every interface of a container and apply to the first", async () => {
    await add(ports(mapping()));
    await add(ports(mapping()), { CNI_IFNAME: "eth1" });
    expect(rig.endpoints.published().map(({ ip }) => ip)).toEqual(["10.1.0.1"]);
    await run("DEL");
    expect(rig.endpoints.published().map(({ ip }) => ip)).toEqual(["10.1.0.2"]);
  });

  test("of another container are refused with error 105, unless its namespace is gone", async () => {
    const isThere = new Set([rigNetns]);
    rig = await endpointRig({ netnsExists: (path) => isThere.has(path) });
    plugin = new CniPlugin({ ...rig, clock: systemClock });
    await add(ports(mapping()));
    const other = { CNI_CONTAINERID: "c2", CNI_IFNAME: "eth1" };
    expect(fail(await run("ADD", ports(mapping({ hostIP: "192.0.2.1" })), other))).toMatchObject({
      code: 105,
      msg: expect.stringContaining("tcp port 8080 of the host is in use by container c1/eth0"),
    });
    await add(ports(mapping({ protocol: "udp" })), other);
    isThere.clear();
    await add(ports(mapping()), { CNI_CONTAINERID: "c3", CNI_IFNAME: "eth2" });
    const targets = () =>
      rig.endpoints.published().flatMap(({ protocol, ip }) => (protocol === "tcp" ? ip : []));
    const successor = rig.endpoints.get({ containerId: "c3", ifname: "eth2" });
    const addresses =
      successor?.phase === "attached" ? successor.addresses.map(({ ip }) => ip) : expect.unreachable();
    expect(targets()).toEqual(addresses);
    await run("DEL");
    expect(targets()).toEqual(addresses);
  });
});

describe("VERSION", () => {
  test("replies in the version of the caller", async () => {
    const answer = await ask({ CNI_COMMAND: "VERSION" }, { cniVersion: "1.0.0" });
    expect(answer.status).toBe(0);
    expect(JSON.parse(answer.stdout)).toEqual({
      cniVersion: "1.0.0",
      supportedVersions: ["0.1.0", "0.2.0", "0.3.0", "0.3.1", "0.4.0", "1.0.0", "1.1.0"],
    });
  });

  test("ignores the dummy values that libcni sends", async () => {
    const dummies = { CNI_NETNS: "dummy", CNI_IFNAME: "dummy", CNI_PATH: "dummy", CNI_ARGS: "dummy" };
    const answer = await ask({ CNI_COMMAND: "VERSION", ...dummies }, { cniVersion: "1.0.0" });
    expect(answer.status, answer.stdout).toBe(0);
  });

  test("ignores unreadable input", async () => {
    expect((await ask({ CNI_COMMAND: "VERSION" }, "garbage")).status).toBe(0);
  });
});

describe("as the ipam of another plugin", () => {
  const bridge = { ...config, type: "bridge", ipam: { type: "heddle" } };
  const ipam = (command: string, more: object = {}) =>
    ask({ ...env, CNI_COMMAND: command }, { ...bridge, ...more });

  test("ADD returns addresses of the pool with one gateway per node, and no interfaces", async () => {
    const result = JSON.parse((await ipam("ADD")).stdout);
    expect(result).toEqual({
      cniVersion: "1.1.0",
      ips: [{ address: "10.1.0.1/29", gateway: "10.1.0.2" }],
      routes: [{ dst: "0.0.0.0/0", gw: "10.1.0.2" }],
      dns: {},
    });
    const second = await ask({ ...env, CNI_CONTAINERID: "c2" }, bridge);
    expect(JSON.parse(second.stdout).ips).toEqual([{ address: "10.1.0.3/29", gateway: "10.1.0.2" }]);
  });

  test("uses the gateway of the network's pool", async () => {
    const networks = {
      network: (name: string) =>
        name === "default" ? ({ pools: [{ cidr: "10.1.0.0/29", gateway: "10.1.0.6" }] } as never) : undefined,
    };
    plugin = new CniPlugin({ ...rig, networks, clock: systemClock });
    expect(JSON.parse((await ipam("ADD")).stdout).ips[0].gateway).toBe("10.1.0.6");
    expect(rig.addresses.size).toBe(1);
  });

  test("uses the routes of the configuration", async () => {
    const routes = [{ dst: "192.0.2.0/24", gw: "10.1.0.3" }];
    const result = await ipam("ADD", { ipam: { type: "heddle", routes } });
    expect(JSON.parse(result.stdout).routes).toEqual(routes);
  });

  test("DEL without a namespace releases the address; GC keeps the node's gateway", async () => {
    await ipam("ADD");
    expect(await ask({ CNI_COMMAND: "DEL", CNI_CONTAINERID: "c1", CNI_IFNAME: "eth0" }, bridge)).toEqual({
      status: 0,
      stdout: "",
    });
    expect(await ipam("GC", { "cni.dev/valid-attachments": [] })).toEqual({ status: 0, stdout: "" });
    expect(rig.endpoints.list().map(({ request }) => request.containerId)).toEqual([".gateway"]);
  });

  test("is refused when no plugin of the configuration is heddle", async () => {
    expect(fail(await ipam("ADD", { ipam: { type: "host-local" } }))).toMatchObject({ code: 7 });
  });
});

describe("bad input", () => {
  const rows: readonly (readonly [
    what: string,
    code: number,
    variables: Record<string, string>,
    stdin: unknown,
    says: RegExp,
  ])[] = [
    ["no command", 4, { CNI_COMMAND: "" }, config, /CNI_COMMAND="": use one of ADD, DEL/],
    ["an unknown command", 4, { CNI_COMMAND: "REMOVE" }, config, /CNI_COMMAND="REMOVE"/],
    ["a missing container id", 4, { CNI_CONTAINERID: "" }, config, /set CNI_CONTAINERID/],
    ["a missing namespace", 4, { CNI_NETNS: "" }, config, /set CNI_NETNS/],
    ["a missing interface name", 4, { CNI_IFNAME: "" }, config, /set CNI_IFNAME/],
    [
      "everything missing",
      4,
      { CNI_CONTAINERID: "", CNI_NETNS: "", CNI_IFNAME: "" },
      config,
      /set CNI_CONTAINERID, CNI_NETNS, CNI_IFNAME/,
    ],
    [
      "DEL without interface name",
      4,
      { CNI_COMMAND: "DEL", CNI_IFNAME: "" },
      config,
      /run CNI DEL: set CNI_IFNAME/,
    ],
    ["a container id with a slash", 4, { CNI_CONTAINERID: "../c1" }, config, /CNI_CONTAINERID/],
    ["an interface name that is too long", 4, { CNI_IFNAME: "a234567890123456" }, config, /1-15 bytes/],
    ["an interface name with a slash", 4, { CNI_IFNAME: "a/b" }, config, /CNI_IFNAME/],
    ["the interface name ..", 4, { CNI_IFNAME: ".." }, config, /CNI_IFNAME/],
    ["a namespace that is no path", 4, { CNI_NETNS: "c1" }, config, /absolute path/],
    ["CNI_ARGS without a value", 4, { CNI_ARGS: "IP" }, config, /KEY=VALUE/],
    ["an empty input", 6, {}, "", /standard input is empty/],
    ["garbage", 6, {}, "{", /not JSON/],
    ["a list", 6, {}, [], /not a JSON object/],
    ["null", 6, {}, "null", /not a JSON object/],
    [
      "a cniVersion that never was",
      1,
      {},
      { ...config, cniVersion: "0.5.0" },
      /"0.5.0" is not supported; use one of 0.1.0,.* 1.0.0, 1.1.0/,
    ],
    ["a cniVersion that is a number", 1, {}, { ...config, cniVersion: 1 }, /cniVersion 1/],
    [
      "STATUS in 1.0.0",
      1,
      { CNI_COMMAND: "STATUS" },
      { ...config, cniVersion: "1.0.0" },
      /STATUS: the command needs cniVersion 1.1.0/,
    ],
    [
      "GC in 0.4.0",
      1,
      { CNI_COMMAND: "GC" },
      { ...config, cniVersion: "0.4.0" },
      /GC: the command needs cniVersion 1.1.0/,
    ],
    ["no name", 7, {}, { ...config, name: undefined }, /name/],
    ["a bad name", 7, {}, { ...config, name: "a b" }, /name: must be letters/],
    ["an MTU of 10", 7, {}, { ...config, mtu: 10 }, /mtu/],
    ["a network that is not there", 7, {}, { ...config, network: "none" }, /network none/],
    ["another plugin's ipam", 2, {}, { ...config, ipam: { type: "host-local" } }, /ipam.type "host-local"/],
    ["a prevResult on ADD", 7, {}, { ...config, prevResult: { ips: [] } }, /put Heddle first/],
    [
      "a port that is none",
      7,
      {},
      { ...config, runtimeConfig: { portMappings: [{ hostPort: 80, containerPort: 70_000 }] } },
      /runtimeConfig.portMappings.0.containerPort/,
    ],
    [
      "a port of a protocol that has none",
      7,
      {},
      { ...config, runtimeConfig: { portMappings: [{ hostPort: 80, containerPort: 80, protocol: "icmp" }] } },
      /runtimeConfig.portMappings.0.protocol/,
    ],
    ["a misspelt key", 7, {}, { ...config, netwrk: "web" }, /key "netwrk" is unknown; write it "network"/],
    [
      "a key in other letters",
      7,
      {},
      { ...config, Network: "web" },
      /"Network" is unknown; write it "network"/,
    ],
    [
      "a misspelt key in ipam",
      7,
      {},
      { ...config, type: "bridge", ipam: { type: "heddle", netwokr: "web" } },
      /key "netwokr" is unknown; write it "network"/,
    ],
    [
      "two networks",
      7,
      {},
      { ...config, network: "web", ipam: { type: "heddle", network: "default" } },
      /network is "web" and ipam.network is "default"/,
    ],
    [
      "the host's own namespace",
      8,
      { CNI_NETNS: "/proc/self/ns/net" },
      config,
      /is the host's own network namespace/,
    ],
    [
      "CHECK in 0.3.1",
      1,
      { CNI_COMMAND: "CHECK" },
      { ...config, cniVersion: "0.3.1" },
      /needs cniVersion 0.4.0/,
    ],
    [
      "a bandwidth",
      7,
      {},
      { ...config, runtimeConfig: { bandwidth: { ingressRate: 1 } } },
      /bandwidth is not supported/,
    ],
    [
      "a condition of portmap",
      7,
      {},
      { ...config, conditionsV4: ["-s", "192.0.2.9"] },
      /chained plugin portmap/,
    ],
    ["the port isolation of bridge", 7, {}, { ...config, portIsolation: true }, /network policy/],
    ["an address that is none", 7, {}, { ...config, runtimeConfig: { ips: ["10.1.0.300"] } }, /10.1.0.300/],
    ["a MAC that is none", 7, {}, { ...config, runtimeConfig: { mac: "zz" } }, /MAC/],
    ["a group MAC", 7, {}, { ...config, runtimeConfig: { mac: "01:00:5e:00:00:01" } }, /group address/],
    ["ips that are no list", 7, {}, { ...config, runtimeConfig: { ips: "10.1.0.1" } }, /runtimeConfig.ips/],
    [
      "attachments that are none",
      7,
      { CNI_COMMAND: "GC" },
      { ...config, "cni.dev/valid-attachments": [{}] },
      /containerID/,
    ],
  ];

  test.each(rows)("%s is error %i", async (_what, code, variables, stdin, says) => {
    const answer = await ask({ ...env, ...variables }, stdin);
    expect(answer.status).toBe(1);
    expect(JSON.parse(answer.stdout)).toMatchObject({
      cniVersion: expect.stringMatching(/^(0\.[1-4]\.[01]|1\.[01]\.0)$/),
      code,
      msg: expect.stringMatching(says),
    });
    expect(await traces(rig)).toEqual([]);
  });

  test("restrictions of other plugins are accepted while they are off", async () => {
    await add({ conditionsV6: [], portIsolation: false, ingressPolicy: "open" });
  });

  test("empty port mappings are ignored", async () => {
    await add({ runtimeConfig: { portMappings: [], bandwidth: {} } });
  });

  test("an error has the version of the configuration", async () => {
    expect(fail(await run("ADD", { cniVersion: "0.4.0", network: "none" })).cniVersion).toBe("0.4.0");
  });
});

describe("any input", () => {
  test("results in status 0 or a CNI error, and never throws", async () => {
    const words = fc.constantFrom(
      "ADD",
      "DEL",
      "CHECK",
      "STATUS",
      "GC",
      "VERSION",
      "c1",
      rigNetns,
      "eth0",
      "",
      "IP=10.1.0.3",
    );
    const names = fc.constantFrom(
      "CNI_COMMAND",
      "CNI_CONTAINERID",
      "CNI_NETNS",
      "CNI_IFNAME",
      "CNI_ARGS",
      "CNI_X",
    );
    const fields = fc.constantFrom(
      "cniVersion",
      "name",
      "type",
      "network",
      "ipam",
      "runtimeConfig",
      "args",
      "prevResult",
      "cni.dev/valid-attachments",
    );
    const stdin = fc.oneof(
      fc.string(),
      fc.json(),
      fc.dictionary(fields, fc.jsonValue()).map((more) => JSON.stringify({ ...config, ...more })),
    );
    const variables = fc.dictionary(
      names,
      fc.oneof(
        words,
        fc.string().map((text) => text.replaceAll("\0", "")),
      ),
    );
    await fc.assert(
      fc.property(variables, stdin, async (some, input) => {
        const { status, stdout } = await ask({ ...env, ...some }, input);
        if (status === 0) return;
        expect(JSON.parse(stdout)).toMatchObject({
          code: expect.any(Number),
          msg: expect.any(String),
          cniVersion: expect.any(String),
        });
      }),
      { numRuns: 500 },
    );
  });

  test("can also be arbitrary bytes", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300 }), async (bytes) => {
        expect((await plugin.answer(bytes)).status).toBe(1);
      }),
    );
  });

  test("a formatted request is parsed back", async () => {
    const value = fc.string().map((text) => text.replaceAll("\0", ""));
    await fc.assert(
      fc.property(
        fc.dictionary(fc.stringMatching(/^CNI_[A-Z]{1,8}$/), value, { maxKeys: 20 }),
        fc.string(),
        (variables, stdin) => {
          const parsed = parseRequest(formatRequest(variables, stdin));
          expect(Object.fromEntries(parsed.variables)).toEqual({ ...variables });
          expect(Buffer.from(parsed.stdin)).toEqual(Buffer.from(stdin));
        },
      ),
    );
  });
});

test("a defect fails only its call, and is reported", async () => {
  const defects = vi.fn();
  onTestFinished(onDefect(defects));
  vi.spyOn(rig.endpoints, "attach").mockRejectedValueOnce(new TypeError("planted"));
  expect(await run("ADD")).toMatchObject({ status: 1, stdout: expect.stringContaining("planted") });
  await add();
  expect(defects.mock.calls).toMatchObject([[{ action: "answer a CNI call" }]]);
});
