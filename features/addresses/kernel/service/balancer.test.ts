/** Balances real connections: containers in two networks of one node, and the node itself. */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { parseCidr, parseIp, parseMac } from "../../../../base/addr/index.ts";
import { systemClock } from "../../../../base/clock/index.ts";
import { FabricError } from "../../../../base/errors/index.ts";
import { type Kernel, openKernel } from "../../../../kernel/index.ts";
import type { NodeDesired } from "../../../../overlay/desired.ts";
import { Reconciler } from "../../../../overlay/reconcile/reconciler.ts";
import type { ServiceAddress, ServiceTarget } from "../../../../overlay/service-address.ts";
import { MemoryKernel } from "../../../../test/fakes/kernel/index.ts";
import { endpointSpec, localNode } from "../../../../test/fixtures/overlay-nodes.ts";
import { requireSandbox } from "../../../../test/world.ts";
import { ServiceBalancer } from "./balancer.ts";

requireSandbox();

const who = new URL("../../../../test/lab/who.ts", import.meta.url).pathname;
const ranges = [parseCidr("240.72.0.0/16"), parseCidr("fd72::/112")];
const [web, sticky, empty] = ["240.72.0.1", "240.72.0.2", "240.72.0.3"].map(parseIp) as [never, never, never];
const web6 = parseIp("fd72::1");
const networks = ["shop", "other"].map((name, i) => ({
  name,
  pools: [parseCidr(`10.${i + 1}.0.0/16`), parseCidr(`fd0${i + 1}::/64`)],
  backend: "auto" as const,
  masquerade: true,
  policy: "isolated" as const,
}));
const self = { ...localNode, underlay: [...localNode.underlay, parseIp("fd99::1")] };

/** Containers a, b, c and d are in the network `shop`, x is in `other`. */
const containers = ["a", "b", "c", "d", "x"].map((name, i) => {
  const network = name === "x" ? 2 : 1;
  return { name, ip: parseIp(`10.${network}.0.${i + 1}`), ip6: parseIp(`fd0${network}::${i + 1}`) };
});

function run(command: string): string {
  return execFileSync("sh", ["-ec", command], { encoding: "utf8" });
}

/** Connects from a container, or from the node itself. */
function ask(from: string, to: string, port = 80, count = 1): string[] {
  const enter = from === "node" ? [] : ["nsenter", `--net=/run/netns/${from}`];
  const [program = "", ...args] = [...enter, process.execPath, who, "tcp", to, `${port}`, `${count}`];
  const { stdout } = spawnSync(program, args, { encoding: "utf8", timeout: 60_000 });
  return stdout.trim().split("\n");
}

function targets(...names: readonly string[]): readonly ServiceTarget[] {
  return containers
    .filter(({ name }) => names.includes(name))
    .map(({ name, ip, ip6 }) => ({ key: name, addresses: [ip, ip6], ports: [[80, 8080]], weight: 1 }));
}

describe("ServiceBalancer", () => {
  let kernel: Kernel;
  let reconciler: Reconciler;
  let balancer: ServiceBalancer;
  const children: ReturnType<typeof spawn>[] = [];
  const services = new Map<string, ServiceAddress>();

  async function set(name: string, service: ServiceAddress): Promise<void> {
    services.set(name, service);
    balancer.set({
      ranges,
      pools: networks.flatMap(({ pools }) => pools),
      fabric: [],
      services: new Map(services),
    });
    await balancer.settled();
    expect(balancer.status.problem).toBeUndefined();
  }

  beforeAll(async () => {
    run("ip netns add router; ip link add up0 type veth peer name up0 netns router; ip link set up0 up");
    run(
      "ip -n router link set up0 up; ip address add 192.0.2.1/24 dev up0; ip address add fd99::1/64 dev up0 nodad",
    );
    kernel = openKernel();
    const journal = { load: async () => undefined, save: async () => undefined };
    reconciler = new Reconciler({ kernel, journal });
    for (const [i, { name, ip, ip6 }] of containers.entries()) {
      run(`ip netns add ${name}; ip -n ${name} link set lo up`);
      await reconciler.attach({
        ...endpointSpec(name, ip, ip6),
        mac: parseMac(`02:00:00:00:aa:0${i}`),
        hostMac: parseMac(`02:00:00:00:bb:0${i}`),
      });
      const server = ["nsenter", `--net=/run/netns/${name}`, process.execPath, who, "serve", name, "8080"];
      const child = spawn(server[0] ?? "", server.slice(1), { stdio: ["ignore", "pipe", "inherit"] });
      children.push(child);
      await new Promise((resolve) => child.stdout?.once("data", resolve));
    }
    const desired: NodeDesired = { self, networks, remotes: [], endpoints: [], serviceRanges: ranges };
    reconciler.setDesired(desired);
    reconciler.start();
    expect((await reconciler.reconcileNow()).problems).toEqual([]);
    balancer = new ServiceBalancer({ kernel, clock: systemClock });
    balancer.start();
    await set("web", { addresses: [web, web6], isSticky: false, targets: targets("a", "b", "c") });
    await set("sticky", { addresses: [sticky], isSticky: true, targets: targets("a", "b", "c") });
    await set("empty", { addresses: [empty], isSticky: false, targets: [] });
  });
  afterAll(async () => {
    await balancer?.stop();
    await reconciler?.stop();
    for (const child of children) child.kill("SIGKILL");
    kernel?.close();
  });

  test.each([
    ["a container", "d", web],
    ["a container, over IPv6", "d", web6],
    ["the node", "node", web],
    ["the node, over IPv6", "node", web6],
  ])("spreads connections from %s over all instances", (_what, from, address) => {
    const answers = ask(from, address, 80, 60);
    for (const name of ["a", "b", "c"])
      expect(answers.filter((answer) => answer.startsWith(`${name} `)).length).toBeGreaterThan(5);
    expect(answers).toHaveLength(60);
  });

  test("names the version that it needs when nft is too old", async () => {
    const refusal =
      "nft says: Error: datatype mismatch, expected concatenation of (IPv4 address, internet network service, TC classid)";
    const nftApply = () => Promise.reject(new FabricError("KERNEL_NFT_REFUSED", refusal));
    const other = new ServiceBalancer({
      kernel: Object.assign(new MemoryKernel(), { nftApply }),
      clock: systemClock,
    });
    other.set({ ranges, pools: [], fabric: [], services });
    other.start();
    await other.settled();
    await other.stop();
    expect(other.status.problem?.message).toContain("install nftables 1.0.6 or later");
  });

  test("applies a state that is set while the previous change ends", async () => {
    const nftApply = vi.fn(async () => undefined);
    const other = new ServiceBalancer({
      kernel: Object.assign(new MemoryKernel(), { nftApply }),
      clock: systemClock,
    });
    other.start();
    other.set({ ranges, pools: [], fabric: [], services });
    await other.settled();
    await other.stop();
    expect(nftApply).toHaveBeenCalledOnce();
  });

  test("shows instances the container's own address", () => {
    expect(ask("d", web)[0]).toMatch(/^[abc] 10\.1\.0\.4$/);
  });

  test("lets an instance reach itself", () => {
    const answers = ask("a", web, 80, 90);
    expect(answers.filter((answer) => answer.startsWith("a ")).length).toBeGreaterThan(3);
    expect(answers.filter((answer) => !/^[abc] /.test(answer))).toEqual([]);
  });

  test("sends a client of a sticky service to the same instance each time", () => {
    for (const from of ["d", "a", "node"]) expect(new Set(ask(from, sticky, 80, 20)).size).toBe(1);
  });

  test.each([
    ["an unknown port", web, 81],
    ["an unknown port, over IPv6", web6, 81],
    ["a service without instances", empty, 80],
    ["an unused address", parseIp("240.72.9.9"), 80],
  ])("refuses %s at once", (_what, address, port) => {
    for (const from of ["d", "node"]) expect(ask(from, address, port)).toEqual(["ECONNREFUSED"]);
  });

  test("refuses UDP packets to a service without instances", () => {
    for (const from of ["d", "node"]) {
      const enter = from === "node" ? "" : `nsenter --net=/run/netns/${from}`;
      const client = `${enter} timeout 60 ${process.execPath} ${who} udp ${empty} 80 2>&1`;
      expect(run(`${client} | head -n1`)).toContain("ECONNREFUSED");
    }
  });

  test("is restored when another program deletes the table", async () => {
    run("nft delete table inet heddle_services");
    await expect.poll(() => run("nft list tables")).toContain("heddle_services");
    await balancer.settled();
    expect(ask("d", web)[0]).toMatch(/^[abc] /);
  });

  test("has a table that loads again from a saved ruleset", () => {
    const saved = run("nft list ruleset");
    expect(saved).toContain("chain source");
    const load = "nft -f - && nft list table inet heddle_services";
    const loaded = execFileSync("unshare", ["--net", "sh", "-c", load], { input: saved, encoding: "utf8" });
    expect(loaded).toContain(`${web} . 80 : goto random_3`);
  });

  test("does not lead into a network that the client cannot reach itself", () => {
    expect(ask("x", containers[0]?.ip ?? "", 8080)).toEqual(["ETIMEDOUT"]);
    expect(ask("x", web)).toEqual(["ETIMEDOUT"]);
  });
});
