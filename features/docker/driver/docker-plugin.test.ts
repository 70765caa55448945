import { describe, expect, onTestFinished, test, vi } from "vitest";
import { parseCidr, parseIp } from "../../../base/addr/index.ts";
import { onDefect } from "../../../base/defects/index.ts";
import { firstGeneration } from "../../../base/tenancy/index.ts";
import { putRecord } from "../../../store/index.ts";
import { type DockerRig, dockerNode, dockerRig } from "../../../test/lab/docker-rig.ts";
import { dockerPluginLimits } from "./docker-plugin.ts";

const demo = { name: "demo", pools: [{ cidr: "10.1.0.0/24" }, { cidr: "fd01::/64" }] };

interface Pool {
  readonly PoolID: string;
  readonly Pool: string;
  readonly Data: Readonly<Record<string, string>>;
}

async function requestPool(rig: DockerRig, message: object = {}): Promise<Pool> {
  const answer = await rig.call("IpamDriver.RequestPool", { AddressSpace: "heddle", V6: false, ...message });
  expect(answer["Error"]).toBeUndefined();
  return answer as unknown as Pool;
}

/** Creates a network like an engine. Returns its pool. */
async function createNetwork(
  rig: DockerRig,
  id: string,
  message: object,
  options: object = {},
): Promise<Pool> {
  const pool = await requestPool(rig, message);
  expect(await rig.call("NetworkDriver.CreateNetwork", networkMessage(id, pool, options))).toEqual({});
  return pool;
}

function networkMessage(id: string, pool: Pool, options: object): object {
  return {
    NetworkID: id,
    Options: { "com.docker.network.generic": options },
    IPv4Data: [{ AddressSpace: "heddle", Pool: pool.Pool, Gateway: pool.Data["com.docker.network.gateway"] }],
    IPv6Data: null,
  };
}

async function requestAddress(rig: DockerRig, pool: Pool, address = ""): Promise<string> {
  const answer = await rig.call("IpamDriver.RequestAddress", {
    PoolID: pool.PoolID,
    Address: address,
    Options: null,
  });
  expect(answer["Error"]).toBeUndefined();
  return String(answer["Address"]);
}

/** Starts a container like an engine. Returns the address. */
async function startContainer(
  rig: DockerRig,
  networkId: string,
  pool: Pool,
  id: string,
  address = "",
): Promise<string> {
  const given = await requestAddress(rig, pool, address);
  const created = await rig.call("NetworkDriver.CreateEndpoint", endpointMessage(networkId, id, given));
  expect(created["Err"]).toBeUndefined();
  const joined = await rig.call("NetworkDriver.Join", {
    NetworkID: networkId,
    EndpointID: id,
    SandboxKey: `/sandbox/${id}`,
  });
  expect(joined["Err"]).toBeUndefined();
  return given;
}

function endpointMessage(networkId: string, id: string, address: string, mac = ""): object {
  return {
    NetworkID: networkId,
    EndpointID: id,
    Interface: { Address: address, AddressIPv6: "", MacAddress: mac },
  };
}

async function stopContainer(
  rig: DockerRig,
  networkId: string,
  pool: Pool,
  id: string,
  address: string,
): Promise<void> {
  for (const method of ["Leave", "DeleteEndpoint"])
    expect(await rig.call(`NetworkDriver.${method}`, { NetworkID: networkId, EndpointID: id })).toEqual({});
  await release(rig, pool, address);
}

async function release(rig: DockerRig, pool: Pool, address: string): Promise<void> {
  const message = { PoolID: pool.PoolID, Address: address.split("/")[0] };
  expect(await rig.call("IpamDriver.ReleaseAddress", message)).toEqual({});
}

function held(rig: DockerRig): string[] {
  return rig.ipam.leases().map(({ ip }) => `${ip}/32`);
}

test("containers of a layer-2 network have its prefix on their address, and no route to each other", async () => {
  const lan = { name: "lan", pools: [{ cidr: "10.2.0.0/24" }], backend: "bridge" };
  const rig = await dockerRig(await dockerNode(lan));
  const pool = await createNetwork(rig, "n1", { Pool: "10.2.0.0/24" }, { "heddle.network": "lan" });
  const address = await requestAddress(rig, pool);
  expect(address).toMatch(/^10\.2\.0\.\d+\/24$/);
  await rig.call("NetworkDriver.CreateEndpoint", endpointMessage("n1", "e1", address));
  const joined = await rig.call("NetworkDriver.Join", {
    NetworkID: "n1",
    EndpointID: "e1",
    SandboxKey: "/sandbox/e1",
  });
  expect(joined["StaticRoutes"]).toEqual([{ Destination: "169.254.1.1/32", RouteType: 1, NextHop: "" }]);
});

/** Restarts the agent on the journal that release 0.9.0 would have written. */
async function withoutMarks({ node, stop }: DockerRig): Promise<DockerRig> {
  await stop();
  for (const { key, value } of (await node.journal.range("docker/")).items) {
    const { mark: _, ...record } = JSON.parse(Buffer.from(value).toString());
    await node.journal.txn({ success: [putRecord(key, record)] });
  }
  return dockerRig(node);
}

test.each([
  ["refuses a successor with other pools", { laterMs: 1, pool: "10.99.0.0/16" }, true],
  ["refuses a successor with the same pools", { laterMs: 86_400_000 }, true],
  ["keeps its network if the server's clock was ahead", { laterMs: 600_000 }, false],
])("at the upgrade of its node, a Docker network of an earlier release %s", async (_, change, isRefused) => {
  const node = await dockerNode(demo);
  const earlier = await dockerRig(node);
  const pool = await createNetwork(
    earlier,
    "n1",
    { Pool: demo.pools[0]?.cidr },
    { "heddle.network": "demo" },
  );
  const addresses = [await requestAddress(earlier, pool), await requestAddress(earlier, pool)];
  const before = node.networks.get("demo") ?? expect.unreachable();
  const rig = await withoutMarks(earlier);
  node.networks.set("demo", {
    ...before,
    ...("pool" in change && {
      pools: before.pools.map((each) => ({ ...each, cidr: parseCidr(change.pool) })),
    }),
    labels: { "heddle.io/tenant": "demo" },
    generation: firstGeneration,
    createdAtMs: node.clock.wallMs() + change.laterMs,
  });
  // The first start precedes the collector, which stores the mark.
  for (const [at, address] of addresses.entries()) {
    const answer = await rig.call("NetworkDriver.CreateEndpoint", endpointMessage("n1", `e${at}`, address));
    expect(answer["Err"]).toEqual(isRefused ? expect.stringContaining("docker network rm n1") : undefined);
    await rig.driver.collector.collectNow();
  }
});

test.each(["this release", "an earlier release"])(
  "a Docker network of %s does not lead into the network that a tenant has under the same name later",
  async (release) => {
    const node = await dockerNode(demo);
    let rig = await dockerRig(node);
    const pool = await createNetwork(rig, "n1", { Pool: demo.pools[0]?.cidr }, { "heddle.network": "demo" });
    if (release === "an earlier release") {
      rig = await withoutMarks(rig);
      await rig.driver.collector.collectNow();
    }
    const address = await requestAddress(rig, pool);
    const before = node.networks.get("demo") ?? expect.unreachable();
    node.networks.set("demo", {
      ...before,
      labels: { "heddle.io/tenant": "demo" },
      generation: firstGeneration,
    });
    const refused = await rig.call("NetworkDriver.CreateEndpoint", endpointMessage("n1", "e1", address));
    expect(refused["Err"]).toContain("docker network rm n1");
  },
);

test("a Swarm's network does not return with its next task if another owner has its name and its pool", async () => {
  const node = await dockerNode(demo);
  const rig = await dockerRig(node);
  const before = node.networks.get("demo") ?? expect.unreachable();
  const successor = {
    ...before,
    labels: { "heddle.io/tenant": "demo" },
    generation: firstGeneration,
    createdAtMs: 2,
  };
  node.networks.set("demo", successor);
  const create = async (mark: string) => {
    const pool = await requestPool(rig, { Pool: demo.pools[0]?.cidr });
    const options = { "heddle.network": "demo", "heddle.mark": mark };
    return (await rig.call("NetworkDriver.CreateNetwork", networkMessage("n1", pool, options)))["Err"];
  };
  for (const mark of ["demo/1", "/1"]) expect(await create(mark)).toContain("docker service rm");
  expect(await create("demo/2")).toBeUndefined();
});

test("a Swarm's network that was created by hand is refused with the command that works", async () => {
  const rig = await dockerRig(await dockerNode(demo));
  const IPv4Data = [{ AddressSpace: "LocalDefault", Pool: "172.19.0.0/16", Gateway: "172.19.0.1/16" }];
  const message = { NetworkID: "s".repeat(25), Options: {}, IPv4Data, IPv6Data: null };
  expect((await rig.call("NetworkDriver.CreateNetwork", message))["Err"]).toContain("NAME --swarm");
});

describe("the protocol", () => {
  test("activation returns both drivers, and every method returns an object", async () => {
    const rig = await dockerRig(await dockerNode(demo));
    expect(await rig.call("Plugin.Activate")).toEqual({ Implements: ["NetworkDriver", "IpamDriver"] });
    const free = [
      "GetCapabilities",
      "GwAllocCheck",
      "AllocateNetwork",
      "FreeNetwork",
      "DiscoverNew",
      "DiscoverDelete",
    ];
    for (const method of free) {
      const { status, body } = await rig.driver.plugin.answer(`NetworkDriver.${method}`, Buffer.from(""));
      expect(status).toBe(200);
      expect(body).not.toHaveProperty("Err");
    }
    expect(await rig.call("NetworkDriver.GetCapabilities")).toMatchObject({ Scope: "local" });
    expect(await rig.call("IpamDriver.GetCapabilities")).toMatchObject({ RequiresRequestReplay: false });
  });

  test("an unknown method is 404, an invalid body is 400 or an error", async () => {
    const { driver } = await dockerRig(await dockerNode(demo));
    expect(await driver.plugin.answer("NetworkDriver.Fly", Buffer.from("{}"))).toMatchObject({ status: 404 });
    expect(await driver.plugin.answer("NetworkDriver.Join", Buffer.from("{}"))).toMatchObject({
      status: 400,
    });
    const { body } = await driver.plugin.answer("NetworkDriver.Join", Buffer.from("{"));
    expect(body).toMatchObject({
      Err: expect.stringContaining("DOCKER_UNDECODABLE"),
      Error: expect.any(String),
    });
  });

  test("a reply arrives within the deadline even if the control plane hangs", async () => {
    const node = await dockerNode();
    const rig = await dockerRig(node);
    node.planHangs = true;
    const pool = await requestPool(rig, { Pool: "10.5.0.0/24" });
    const created = rig.call("NetworkDriver.CreateNetwork", networkMessage("n1", pool, {}));
    await Promise.resolve();
    await node.clock.advance(dockerPluginLimits.deadlineMs);
    expect(await created).toMatchObject({ Err: expect.stringContaining("ENDPOINT_DEADLINE") });
  });

  test("during a failover, calls without a server are answered, and the deadline of the others begins at its end", async () => {
    const node = await dockerNode();
    const rig = await dockerRig(node);
    node.planHangs = true;
    node.failover = node.clock.sleep(4000);
    const pool = await requestPool(rig, { Pool: "10.5.0.0/24" });
    const answers: unknown[] = [];
    void rig
      .call("NetworkDriver.CreateNetwork", networkMessage("n1", pool, {}))
      .then((each) => answers.push(each));
    await node.clock.advance(4000);
    await node.clock.advance(dockerPluginLimits.deadlineMs - 1);
    expect(answers).toEqual([]);
    await node.clock.advance(1);
    await expect.poll(() => answers).toMatchObject([{ Err: expect.stringContaining("ENDPOINT_DEADLINE") }]);
  });
});

describe("pools", () => {
  test("concurrently requested pools never overlap, so that Docker finds a free one", async () => {
    const rig = await dockerRig(await dockerNode(demo));
    const pools: string[] = [];
    for (let i = 0; i < 50; i++) pools.push((await requestPool(rig)).Pool);
    expect(new Set(pools).size).toBe(50);
  });

  test("the block of a network provides that network's addresses", async () => {
    const rig = await dockerRig(await dockerNode(demo));
    const pool = await createNetwork(rig, "n1", { Pool: "10.1.0.0/24" });
    expect(await requestAddress(rig, pool)).toMatch(/^10\.1\.0\.\d+\/32$/);
    expect(rig.ipam.leases().map(({ network }) => network)).toEqual(["demo"]);
  });

  test.each([
    ["the lack of an option", {}, {}, false],
    ["the option of ipam", { Options: { "heddle.network": "demo" } }, {}, true],
    ["the option for a Compose that drops it", {}, { "heddle.fixed-addresses": "true" }, true],
    [
      "its value false",
      { Options: { "heddle.network": "demo" } },
      { "heddle.fixed-addresses": "false" },
      false,
    ],
  ])(
    "%s decides whether a small subnet is shared address by address",
    async (_, message, options, isSingle) => {
      const rig = await dockerRig(await dockerNode(demo));
      const pool = await createNetwork(rig, "n1", { Pool: "10.1.0.0/24", ...message }, options);
      await requestAddress(rig, pool);
      expect(rig.ipam.holdings().blocks).toHaveLength(isSingle ? 0 : 1);
    },
  );

  test.each([
    ["--ipam-opt", { Options: { "heddle.network": "new" } }, {}],
    ["-o", {}, { "heddle.network": "new" }],
  ])(
    "a network that %s names and that is not there is made, with what Docker shows",
    async (_, message, options) => {
      const rig = await dockerRig(await dockerNode(demo));
      const pool = await createNetwork(rig, "n1", message, options);
      expect(rig.node.networks.get("new")?.pools.map(({ cidr }) => cidr)).toEqual([pool.Pool]);
    },
  );

  const right = "--ipv6 --subnet 10.1.0.0/24 --subnet fd01::/64 -o heddle.network=demo";

  test("at the unspecified address is any block of that size, or the pool of that size of a named network", async () => {
    const rig = await dockerRig(await dockerNode(demo));
    expect((await requestPool(rig, { Pool: "0.0.0.0/26" })).Pool).toMatch(/^10\..*\/26$/);
    expect((await requestPool(rig, { Pool: "0.0.0.0/0" })).Pool).toMatch(/^10\..*\/20$/);
    expect((await requestPool(rig, { Pool: "::/56", V6: true })).Pool).toMatch(/^fd.*\/56$/);
    const Options = { "heddle.network": "demo" };
    const refusal = async (message: object) =>
      (await rig.call("IpamDriver.RequestPool", { AddressSpace: "heddle", ...message }))["Error"];
    expect(await refusal({ Pool: "0.0.0.0/8" })).toContain("no IPv4 block of that size");
    expect(await refusal({ Pool: "0.0.0.0/16", Options })).toContain(right);
    expect((await requestPool(rig, { Pool: "0.0.0.0/24", Options })).Pool).toBe("10.1.0.0/24");
  });

  test("of an existing network is offered for any block, to each Docker network", async () => {
    const rig = await dockerRig(await dockerNode(demo));
    const Options = { "heddle.network": "demo" };
    for (const id of ["n1", "n2"])
      expect((await createNetwork(rig, id, { Options })).Pool).toBe("10.1.0.0/24");
    expect((await requestPool(rig, { Options, V6: true })).Pool).toBe("fd01::/64");
  });

  test.each(["", "10.2.0.0/24"])(
    "of an existing network refuses another block (%j), and names the right one",
    async (Pool) => {
      const rig = await dockerRig(await dockerNode(demo));
      const Options = { "heddle.network": "demo" };
      // An engine that declines the network's pool holds it, and asks again.
      await requestPool(rig, { Options });
      const asked = await rig.call("IpamDriver.RequestPool", { AddressSpace: "heddle", Pool, Options });
      expect(asked["Error"]).toContain(right);
      const pool = await requestPool(rig, { Pool });
      const created = await rig.call("NetworkDriver.CreateNetwork", networkMessage("n1", pool, Options));
      expect(created["Err"]).toContain(right);
      expect(rig.driver.journal.networks.list()).toEqual([]);
    },
  );

  test("a range with room for a block uses blocks of the node, with one request to the server for many containers", async () => {
    const node = await dockerNode({ name: "demo", pools: [{ cidr: "10.1.0.0/16" }] });
    const rig = await dockerRig(node);
    const pool = await createNetwork(rig, "n1", { Pool: "10.1.0.0/16", SubPool: "10.1.7.0/24" });
    for (let i = 0; i < 20; i++) expect(await requestAddress(rig, pool)).toMatch(/^10\.1\.7\.\d+\/32$/);
    const [status] = rig.ipam.status("demo");
    expect(status?.blocks).toHaveLength(1);
    expect(rig.ipam.leases().some(({ isStatic }) => isStatic)).toBe(false);
  });

  test("a range smaller than a block uses single addresses, because its block may have other users", async () => {
    const node = await dockerNode({ name: "demo", pools: [{ cidr: "10.1.0.0/16" }] });
    const rig = await dockerRig(node);
    const pool = await createNetwork(rig, "n1", { Pool: "10.1.0.0/16", SubPool: "10.1.7.16/30" });
    const given = new Set<string>();
    for (let i = 0; i < 4; i++) given.add(await requestAddress(rig, pool));
    expect([...given].toSorted()).toEqual(["16", "17", "18", "19"].map((n) => `10.1.7.${n}/32`));
    const full = await rig.call("IpamDriver.RequestAddress", { PoolID: pool.PoolID, Address: "" });
    expect(full["Error"]).toContain("IPAM_POOL_EXHAUSTED");
  });

  test("the gateway is link-local and releasing it does nothing", async () => {
    const rig = await dockerRig(await dockerNode(demo));
    const pool = await createNetwork(rig, "n1", { Pool: "10.1.0.0/24" });
    expect(pool.Data["com.docker.network.gateway"]).toBe("169.254.1.1/32");
    await release(rig, pool, "169.254.1.1");
    expect(held(rig)).toEqual([]);
  });

  test("releasing a pool twice, or one that never existed, succeeds", async () => {
    const rig = await dockerRig(await dockerNode(demo));
    const { PoolID } = await requestPool(rig);
    for (const id of [PoolID, PoolID, "none"])
      expect(await rig.call("IpamDriver.ReleasePool", { PoolID: id })).toEqual({});
  });
});

describe("a container", () => {
  test("gets only the values that it did not set, and its interface is handed over by name", async () => {
    const rig = await dockerRig(await dockerNode(demo));
    const pool = await createNetwork(rig, "n1", { Pool: "10.1.0.0/24" });
    const address = await requestAddress(rig, pool);
    const created = await rig.call("NetworkDriver.CreateEndpoint", endpointMessage("n1", "e1", address));
    expect(created).toEqual({ Interface: { MacAddress: expect.any(String) } });
    const joined = await rig.call("NetworkDriver.Join", {
      NetworkID: "n1",
      EndpointID: "e1",
      SandboxKey: "/s",
    });
    expect(joined).toMatchObject({
      InterfaceName: { DstPrefix: "eth" },
      Gateway: "169.254.1.1",
      DisableGatewayService: true,
    });
    const { SrcName } = joined["InterfaceName"] as { SrcName: string };
    expect(await rig.node.kernel.link(SrcName)).toBeDefined();
    const given = await requestAddress(rig, pool);
    const own = endpointMessage("n1", "e2", given, "02:42:00:00:00:09");
    expect(await rig.call("NetworkDriver.CreateEndpoint", own)).toEqual({ Interface: {} });
  });

  test("has another gateway on each interface", async () => {
    const rig = await dockerRig(await dockerNode(demo));
    const pool = await createNetwork(rig, "n1", { Pool: "10.1.0.0/24" });
    const gateways: unknown[] = [];
    for (const id of ["e1", "e2"]) {
      await rig.call(
        "NetworkDriver.CreateEndpoint",
        endpointMessage("n1", id, await requestAddress(rig, pool)),
      );
      const joined = await rig.call("NetworkDriver.Join", {
        NetworkID: "n1",
        EndpointID: id,
        SandboxKey: "/s",
      });
      gateways.push(joined["Gateway"]);
    }
    expect(gateways).toEqual(["169.254.1.1", "169.254.1.2"]);
  });

  test("each call may be repeated", async () => {
    const rig = await dockerRig(await dockerNode(demo));
    const pool = await createNetwork(rig, "n1", { Pool: "10.1.0.0/24" });
    const address = await requestAddress(rig, pool);
    for (const _ of [1, 2]) {
      const created = await rig.call("NetworkDriver.CreateEndpoint", endpointMessage("n1", "e1", address));
      expect(created).not.toHaveProperty("Err");
      const joined = await rig.call("NetworkDriver.Join", {
        NetworkID: "n1",
        EndpointID: "e1",
        SandboxKey: "/s",
      });
      expect(joined).not.toHaveProperty("Err");
    }
    for (const _ of [1, 2]) await stopContainer(rig, "n1", pool, "e1", address);
    expect(held(rig)).toEqual([]);
    expect(rig.endpoints.list()).toEqual([]);
  });

  test("cannot use an address from Docker's own driver, or another container's", async () => {
    const rig = await dockerRig(await dockerNode(demo));
    const pool = await createNetwork(rig, "n1", { Pool: "10.1.0.0/24" });
    const mine = await startContainer(rig, "n1", pool, "e1");
    for (const address of ["10.1.0.200/32", mine]) {
      const created = await rig.call("NetworkDriver.CreateEndpoint", endpointMessage("n1", "e2", address));
      expect(created["Err"]).toContain("DOCKER_ADDRESS_INVALID");
    }
  });
});

describe("a requested address", () => {
  test("is reassigned to the restarted container despite its quarantine", async () => {
    const rig = await dockerRig(await dockerNode(demo));
    const pool = await createNetwork(rig, "n1", { Pool: "10.1.0.0/24" });
    const address = await startContainer(rig, "n1", pool, "e1", "10.1.0.77");
    await stopContainer(rig, "n1", pool, "e1", address);
    expect(await startContainer(rig, "n1", pool, "e2", "10.1.0.77")).toBe("10.1.0.77/32");
  });

  test("requested twice before an endpoint uses it, and released once, is still held", async () => {
    const rig = await dockerRig(await dockerNode(demo));
    const pool = await createNetwork(rig, "n1", { Pool: "10.1.0.0/24" });
    const address = await requestAddress(rig, pool, "10.1.0.77");
    expect(await requestAddress(rig, pool, "10.1.0.77")).toBe(address);
    await rig.call("NetworkDriver.CreateEndpoint", endpointMessage("n1", "e1", address));
    await release(rig, pool, address);
    expect(held(rig)).toEqual(["10.1.0.77/32"]);
    expect(rig.driver.journal.endpoints.get("e1")).not.toHaveProperty("isForsaken");
  });

  test("is refused while a container has it, and free when that container's interface is gone", async () => {
    const rig = await dockerRig(await dockerNode(demo));
    const pool = await createNetwork(rig, "n1", { Pool: "10.1.0.0/24" });
    await startContainer(rig, "n1", pool, "e1", "10.1.0.77");
    const again = () => rig.call("IpamDriver.RequestAddress", { PoolID: pool.PoolID, Address: "10.1.0.77" });
    expect((await again())["Error"]).toContain("IPAM_ADDRESS_IN_USE");
    const [link] = rig.endpoints.links();
    await rig.node.kernel.apply([{ op: "link.delete", link: link?.hostIfname ?? "" }]);
    expect((await again())["Address"]).toBe("10.1.0.77/32");
  });
});

describe("an option of Docker's own drivers", () => {
  const bridge = "com.docker.network.bridge";

  test.each([
    [`${bridge}.enable_icc`, "0"],
    [`${bridge}.enable_icc`, "no"],
    [`${bridge}.enable_ip_masquerade`, "no"],
    [`${bridge}.inhibit_ipv4`, "true"],
    [`${bridge}.gateway_mode_ipv4`, "isolated"],
    [`${bridge}.gateway_mode_ipv6`, "routed"],
    [`${bridge}.host_binding_ipv4`, "localhost"],
    ["com.docker.network.host_ipv4", "192.0.2.99"],
    ["com.docker.network.host_ipv6", "2001:db8::99"],
    ["encrypted", ""],
    [`${bridge}.name`, "br-mail"],
    ["parent", "eth0"],
  ])("is refused before a network is created: %s=%s", async (key, value) => {
    const rig = await dockerRig(await dockerNode());
    const pool = await requestPool(rig, { Pool: "10.2.0.0/24" });
    const answer = await rig.call(
      "NetworkDriver.CreateNetwork",
      networkMessage("n1", pool, { [key]: value }),
    );
    expect(answer["Err"]).toContain(`cannot follow ${key}`);
    expect(rig.node.networks.size).toBe(0);
  });

  test("is accepted if it restricts nothing", async () => {
    const options = {
      "com.docker.network.enable_ipv6": "false",
      [`${bridge}.enable_icc`]: "true",
      [`${bridge}.enable_ip_masquerade`]: "1",
      [`${bridge}.inhibit_ipv4`]: "False",
      [`${bridge}.gateway_mode_ipv4`]: "nat-unprotected",
      [`${bridge}.trusted_host_interfaces`]: "eth1",
    };
    await createNetwork(await dockerRig(await dockerNode(demo)), "n1", { Pool: "10.1.0.0/24" }, options);
  });

  test("without effect is accepted in a network that Swarm has stored", async () => {
    const id = "u1x0k3pz5c8m2v7n4q9w6e1rt";
    await createNetwork(
      await dockerRig(await dockerNode(demo)),
      id,
      { Pool: "10.1.0.0/24" },
      { parent: "eth0" },
    );
  });

  test("is refused for the IPAM driver", async () => {
    const rig = await dockerRig(await dockerNode(demo));
    const message = { AddressSpace: "heddle", Options: { "heddle.netwrok": "demo" } };
    expect((await rig.call("IpamDriver.RequestPool", message))["Error"]).toContain(
      '"heddle.netwrok" has no effect',
    );
  });

  test("turns masquerading off in a new network, and is refused in one that masquerades", async () => {
    const rig = await dockerRig(await dockerNode({ ...demo, masquerade: true }));
    const off = { [`${bridge}.enable_ip_masquerade`]: "false" };
    await createNetwork(rig, "n1", { Pool: "10.2.0.0/24" }, { ...off, "heddle.network": "routed" });
    expect(rig.node.networks.get("routed")?.masquerade).toBe(false);
    const pool = await requestPool(rig, { Pool: "10.1.0.0/24" });
    const answer = await rig.call("NetworkDriver.CreateNetwork", networkMessage("n2", pool, off));
    expect(answer["Err"]).toContain("DOCKER_OPTION_INVALID");
  });
});

test("a port that a container of another runtime has published is refused", async () => {
  const rig = await dockerRig(await dockerNode(demo));
  await startContainer(rig, "n1", await createNetwork(rig, "n1", { Pool: "10.1.0.0/24" }), "e1");
  rig.endpoints.published = () => [{ protocol: "sctp", hostPort: 8080, ip: parseIp("10.1.0.99"), port: 80 }];
  const answer = await rig.call("NetworkDriver.ProgramExternalConnectivity", {
    NetworkID: "n1",
    EndpointID: "e1",
    Options: {
      "com.docker.network.portmap": [{ Proto: 132, Port: 80, HostIP: "127.0.0.1", HostPort: 8080 }],
    },
  });
  expect(answer["Err"]).toContain("DOCKER_PORT_TAKEN");
});

test("a free port is published without a look at the links of other containers", async () => {
  const rig = await dockerRig(await dockerNode(demo));
  const pool = await createNetwork(rig, "n1", { Pool: "10.1.0.0/24" });
  const Options = {
    "com.docker.network.portmap": [{ Proto: 6, Port: 80, HostIP: "127.0.0.1", HostPort: 0 }],
  };
  for (const id of ["e1", "e2"]) await startContainer(rig, "n1", pool, id);
  const reads = vi.spyOn(rig.node.kernel, "link");
  for (const EndpointID of ["e1", "e2"])
    await rig.call("NetworkDriver.ProgramExternalConnectivity", { NetworkID: "n1", EndpointID, Options });
  expect(rig.driver.published()).toHaveLength(2);
  expect(reads).not.toHaveBeenCalled();
});

test("an update of the journal does not restore a record that is being deleted", async () => {
  const { retired } = (await dockerRig(await dockerNode())).driver.journal;
  await retired.put({ id: "a" });
  await Promise.all([retired.delete("a"), retired.update("a", (record) => ({ ...record }))]);
  expect(retired.list()).toEqual([]);
});

describe("after a power cut, of which Docker reports nothing", () => {
  async function removeInterfaces({ endpoints, node }: DockerRig): Promise<void> {
    await node.kernel.apply(
      endpoints.links().map(({ hostIfname }) => ({ op: "link.delete", link: hostIfname })),
    );
  }

  test("a published port is free for the next container", async () => {
    const rig = await dockerRig(await dockerNode(demo));
    const pool = await createNetwork(rig, "n1", { Pool: "10.1.0.0/24" });
    const publish = (id: string, port: number) =>
      rig.call("NetworkDriver.ProgramExternalConnectivity", {
        NetworkID: "n1",
        EndpointID: id,
        Options: {
          "com.docker.network.portmap": [
            { Proto: 6, IP: "", Port: 80, HostIP: "127.0.0.1", HostPort: port, HostPortEnd: port },
          ],
        },
      });
    await startContainer(rig, "n1", pool, "e1");
    expect(await publish("e1", 0)).toEqual({});
    const port = rig.driver.published()[0]?.hostPort ?? 0;
    await startContainer(rig, "n1", pool, "e2");
    expect((await publish("e2", port))["Err"]).toContain("DOCKER_PORT_TAKEN");
    await removeInterfaces(rig);
    const address = await startContainer(rig, "n1", pool, "e3");
    expect(await publish("e3", port)).toEqual({});
    expect(rig.driver.published().map(({ ip }) => `${ip}/32`)).toEqual([address]);
  });

  test("a fenced node does not hand out a fixed address again", async () => {
    const rig = await dockerRig(await dockerNode(demo));
    const pool = await createNetwork(rig, "n1", { Pool: "10.1.0.0/24" });
    await startContainer(rig, "n1", pool, "e1", "10.1.0.77");
    await removeInterfaces(rig);
    await rig.node.clock.advance(23.5 * 3600_000);
    const answer = await rig.call("IpamDriver.RequestAddress", { PoolID: pool.PoolID, Address: "10.1.0.77" });
    expect(answer["Error"]).toContain("IPAM_FENCED");
  });
});

describe("after a restart of the agent", () => {
  test("networks, pools, endpoints and addresses are restored, because Docker does not repeat its calls", async () => {
    const node = await dockerNode(demo);
    const before = await dockerRig(node);
    const pool = await createNetwork(before, "n1", { Pool: "10.1.0.0/24" });
    const address = await startContainer(before, "n1", pool, "e1");
    await before.stop();
    const rig = await dockerRig(node);
    expect(held(rig)).toEqual([address]);
    expect(await requestAddress(rig, pool)).not.toBe(address);
    await stopContainer(rig, "n1", pool, "e1", address);
    expect(rig.endpoints.list()).toEqual([]);
  });
});

describe("an object unknown to the engine", () => {
  const engineHas = (...endpoints: readonly string[]) => [
    { id: "n1", driver: "heddle", ipamDriver: "heddle", endpoints, addresses: [] },
  ];

  test("is removed after the grace period, not before; its address goes into quarantine", async () => {
    const node = await dockerNode(demo);
    const rig = await dockerRig(node);
    const pool = await createNetwork(rig, "n1", { Pool: "10.1.0.0/24" });
    const address = await startContainer(rig, "n1", pool, "e1");
    node.engine = engineHas();
    expect(await rig.driver.collector.collectNow()).toMatchObject({ endpoints: [] });
    await node.clock.advance(29_000);
    expect(await rig.driver.collector.collectNow()).toMatchObject({ endpoints: [] });
    await node.clock.advance(1_000);
    expect(await rig.driver.collector.collectNow()).toMatchObject({ endpoints: ["e1"] });
    expect(held(rig)).toEqual([]);
    expect(rig.ipam.status("demo").find(({ pool }) => pool === "10.1.0.0/24")?.quarantined).toBe(1);
    expect(address).not.toBe("");
  });

  test("is kept when the engine lists it, and when the engine does not reply", async () => {
    const node = await dockerNode(demo);
    const rig = await dockerRig(node);
    const pool = await createNetwork(rig, "n1", { Pool: "10.1.0.0/24" });
    await startContainer(rig, "n1", pool, "e1");
    for (const engine of [engineHas("e1"), undefined]) {
      node.engine = engine;
      for (let round = 0; round < 4; round++) {
        await rig.driver.collector.collectNow();
        await node.clock.advance(30_000);
      }
    }
    expect(held(rig)).toHaveLength(1);
  });

  test("restarts its grace period when the engine lists it again", async () => {
    const node = await dockerNode(demo);
    const rig = await dockerRig(node);
    const pool = await createNetwork(rig, "n1", { Pool: "10.1.0.0/24" });
    await startContainer(rig, "n1", pool, "e1");
    for (const engine of [engineHas(), engineHas("e1"), engineHas()]) {
      node.engine = engine;
      await rig.driver.collector.collectNow();
      await node.clock.advance(20_000);
    }
    await rig.driver.collector.collectNow();
    expect(held(rig)).toHaveLength(1);
  });

  test("an address requested without an endpoint is released, a reserved one stays", async () => {
    const node = await dockerNode(demo);
    const rig = await dockerRig(node);
    const pool = await createNetwork(rig, "n1", { Pool: "10.1.0.0/24" });
    await requestAddress(rig, pool);
    await requestAddress(rig, pool, "10.1.0.9");
    node.engine = [{ ...engineHas()[0], addresses: ["10.1.0.9"] } as never];
    await rig.driver.collector.collectNow();
    await node.clock.advance(30_000);
    await rig.driver.collector.collectNow();
    expect(held(rig)).toEqual(["10.1.0.9/32"]);
  });

  test("an address released by Docker while its endpoint exists is kept until the interface is gone", async () => {
    const node = await dockerNode(demo);
    const rig = await dockerRig(node);
    const pool = await createNetwork(rig, "n1", { Pool: "10.1.0.0/24" });
    const address = await startContainer(rig, "n1", pool, "e1");
    node.engine = undefined;
    await release(rig, pool, address);
    await rig.driver.collector.collectNow();
    expect(held(rig)).toEqual([address]);
    const [link] = rig.endpoints.links();
    await node.kernel.apply([{ op: "link.delete", link: link?.hostIfname ?? "" }]);
    await rig.driver.collector.collectNow();
    expect(held(rig)).toEqual([]);
  });

  test("a network is removed with its endpoints, and with the fabric network created for it", async () => {
    const node = await dockerNode();
    const rig = await dockerRig(node);
    const id = "0123456789abcdef";
    await createNetwork(rig, id, { Pool: "10.7.0.0/24" });
    expect([...node.networks.keys()]).toEqual(["docker-0123456789ab"]);
    await rig.driver.collector.collectNow();
    await node.clock.advance(30_000);
    await rig.driver.collector.collectNow();
    expect(rig.driver.journal.networks.list()).toEqual([]);
    expect([...node.networks.keys()]).toEqual([]);
  });

  test("a pool stays if its network takes it during the round", async () => {
    const node = await dockerNode(demo);
    const rig = await dockerRig(node);
    const { journal, collector } = rig.driver;
    await createNetwork(rig, "n1", { Pool: "10.1.0.0/24" });
    node.engine = engineHas();
    const { takenBy: _, ...requested } = journal.pools.list()[0] ?? expect.unreachable();
    await journal.pools.put(requested);
    await collector.collectNow();
    await node.clock.advance(30_000);
    const list = journal.pools.list.bind(journal.pools);
    vi.spyOn(journal.pools, "list").mockImplementationOnce(() => {
      void journal.pools.put({ ...requested, takenBy: "n1" });
      return list();
    });
    expect(await collector.collectNow()).toMatchObject({ pools: [] });
    expect(list()).toMatchObject([{ takenBy: "n1" }]);
  });

  test("a round between the two writes of DeleteNetwork does not keep the fabric network", async () => {
    const node = await dockerNode();
    const rig = await dockerRig(node);
    const { journal, collector } = rig.driver;
    await createNetwork(rig, "0123456789abcdef", { Pool: "10.7.0.0/24" });
    const deleteRecord = journal.networks.delete.bind(journal.networks);
    journal.networks.delete = async (id) => {
      await collector.collectNow();
      await deleteRecord(id);
    };
    await rig.call("NetworkDriver.DeleteNetwork", { NetworkID: "0123456789abcdef" });
    await collector.collectNow();
    expect([...node.networks.keys()]).toEqual([]);
  });
});

test("a defect fails only its call, and is reported", async () => {
  const defects = vi.fn();
  onTestFinished(onDefect(defects));
  const rig = await dockerRig(await dockerNode(demo));
  const pool = await requestPool(rig, { Pool: "10.1.0.0/24" });
  vi.spyOn(rig.ipam, "allocate").mockRejectedValueOnce(new TypeError("planted"));
  const failed = await rig.call("IpamDriver.RequestAddress", { PoolID: pool.PoolID, Address: "" });
  expect(failed["Error"]).toContain("planted");
  await requestAddress(rig, pool);
  expect(defects.mock.calls).toMatchObject([[{ action: "answer a call of Docker" }]]);
});
