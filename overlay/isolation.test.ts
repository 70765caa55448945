/**
 * Checks on the real kernel which containers reach which: two hosts and an outside host on a switch, a
 * container of each network on each host, and a ping from each to all. Each host also has a guest on a bridge like
 * Docker's, and the uplink of the second host is a bridge too.
 */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { hostCidr, type Ip, parseCidr, parseIp, parseMac, parseVni } from "../base/addr/index.ts";
import { reaches } from "../base/reach/index.ts";
import { type Kernel, openKernel } from "../kernel/index.ts";
import { endpointSpec } from "../test/fixtures/overlay-nodes.ts";
import { requireSandbox } from "../test/world.ts";
import type { FabricNetwork, Isolation, NodeDesired, PublishedPort, RemoteNode } from "./desired.ts";
import { Reconciler } from "./reconcile/reconciler.ts";

requireSandbox();

const policies: readonly Isolation[] = ["isolated", "isolated", "open", "open", "internal"];
const separate = [0, 2];
const networks = policies.map((policy, i): FabricNetwork => {
  const pools = [parseCidr(`10.${i}.0.0/16`.replace("10.0.", "10.9.")), parseCidr(`fd00:${i}::/32`)];
  return {
    name: `n${i}`,
    pools,
    backend: "auto",
    masquerade: true,
    policy,
    ...(separate.includes(i) && { separate: true }),
  };
});
const hostNumbers = [1, 2];

interface Container {
  readonly name: string;
  readonly host: number;
  readonly network: number;
  readonly addresses: readonly Ip[];
}

const containers = hostNumbers.flatMap((host) =>
  networks.map(({ pools }, network): Container => {
    const [first = "", second = ""] = pools.map((cidr) => cidr.split("/")[0] ?? "");
    const ipv4 = parseIp(first.replace(".0.0", `.${host}.1`));
    return {
      name: `p${host}c${network}`,
      host,
      network,
      addresses: [ipv4, parseIp(`${second}${host}`)],
    };
  }),
);

let main: Kernel;
const opened: { readonly kernel: Kernel; readonly reconciler: Reconciler; readonly desired: NodeDesired }[] =
  [];

function run(command: string): void {
  const [program = "", ...args] = command.split(" ");
  const { status, stderr } = spawnSync(program, args, { encoding: "utf8" });
  if (status !== 0) throw new Error(`${command}: ${stderr}`);
}

function pings(netns: string, target: string): Promise<boolean> {
  const command = ["ping", "-n", "-c1", "-W1", target];
  const child = spawn("nsenter", [`--net=/run/netns/${netns}`, ...command], { stdio: "ignore" });
  return new Promise((resolve) => child.on("close", (status) => resolve(status === 0)));
}

function addBridge(netns: string, name: string, port: string): void {
  run(`ip -n ${netns} link add ${name} up type bridge`);
  run(`ip -n ${netns} link set ${port} up master ${name}`);
}

/** Adds the namespace `guestN` behind a bridge of the host, which gives its packets the host's address. */
function addGuest(host: number): void {
  const guest = `guest${host}`;
  run(`ip netns add ${guest}`);
  run(`ip -n p${host} link add veth0 type veth peer name eth0 netns ${guest}`);
  addBridge(`p${host}`, "podman0", "veth0");
  run(`ip -n ${guest} link set eth0 up`);
  for (const [start, length] of [
    ["172.17.0.", "24"],
    ["fd17::", "64 nodad"],
  ]) {
    run(`ip -n p${host} address add dev podman0 ${start}1/${length}`);
    run(`ip -n ${guest} address add dev eth0 ${start}2/${length}`);
    run(`ip -n ${guest} route add default via ${start}1`);
  }
  const rules = `iifname podman0 snat ip to 192.0.2.${host}; iifname podman0 snat ip6 to fd99::${host};`;
  const chain = `chain out { type nat hook postrouting priority 100; ${rules} }`;
  run(`ip netns exec p${host} nft table inet guests { ${chain}; }`);
}

function addEther(netns: string, number: number): void {
  run(`ip netns add ${netns}`);
  const isBridged = netns === "p2";
  run(`ip link add ${netns} type veth peer name ${isBridged ? "port0" : "eth0"} netns ${netns}`);
  if (isBridged) addBridge(netns, "eth0", "port0");
  run(`ip link set ${netns} up master switch`);
  for (const link of ["lo", "eth0"]) run(`ip -n ${netns} link set ${link} up`);
  run(`ip -n ${netns} address add 192.0.2.${number}/24 dev eth0`);
  run(`ip -n ${netns} address add fd99::${number}/64 dev eth0 nodad`);
}

function remoteOf(host: number): RemoteNode {
  return {
    name: `p${host}`,
    underlay: [parseIp(`192.0.2.${host}`), parseIp(`fd99::${host}`)],
    vtepMac: parseMac(`02:00:00:00:0${host}:00`),
    vxlanPort: 4789,
    zone: "z",
    prefixes: containers
      .filter((each) => each.host === host)
      .flatMap(({ network, addresses }) =>
        addresses.map((ip) => ({
          network: `n${network}`,
          cidr: parseCidr(`${ip}/${ip.includes(":") ? 128 : 32}`),
        })),
      ),
  };
}

async function openHost(host: number): Promise<void> {
  const kernel = await main.inside(`/run/netns/p${host}`);
  const reconciler = new Reconciler({
    kernel,
    journal: { load: async () => undefined, save: async () => undefined },
  });
  for (const { name, network, addresses } of containers.filter((each) => each.host === host)) {
    run(`ip netns add ${name}`);
    run(`ip -n ${name} link set lo up`);
    await reconciler.attach({
      ...endpointSpec(name, ...addresses),
      mac: parseMac(`02:00:00:0${host}:0${network}:01`),
      hostMac: parseMac(`02:00:00:0${host}:0${network}:02`),
    });
  }
  const { prefixes: _, ...node } = remoteOf(host);
  const desired: NodeDesired = {
    self: { ...node, vni: parseVni(7272) },
    networks,
    remotes: hostNumbers.filter((other) => other !== host).map(remoteOf),
    endpoints: [],
    // A journal may have this port. It must not take the frames between the hosts.
    published: [{ protocol: "udp", hostPort: 4789, ip: parseIp(`10.2.${host}.1`), port: 80 }],
  };
  reconciler.setDesired(desired);
  reconciler.start();
  expect((await reconciler.reconcileNow()).problems).toEqual([]);
  opened.push({ kernel, reconciler, desired });
}

beforeAll(async () => {
  main = openKernel();
  run("ip link add switch type bridge");
  run("ip link set switch up");
  addEther("stranger", 9);
  for (const host of hostNumbers) addEther(`p${host}`, host);
  // The engine of the guests would turn forwarding on.
  for (const host of hostNumbers)
    run(`ip netns exec p${host} sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1`);
  for (const host of hostNumbers) await openHost(host);
  for (const host of hostNumbers) addGuest(host);
  for (const { addresses, host } of containers)
    for (const ip of addresses)
      run(
        `ip -n stranger route add ${ip} via ${ip.includes(":") ? `fd99::${host}` : `192.0.2.${host}`} dev eth0`,
      );
  await vi.waitFor(async () => expect(await pings("p1c0", "fd00:0::2")).toBe(true));
  for (const host of hostNumbers)
    await vi.waitFor(async () => expect(await pings(`guest${host}`, "fd99::9")).toBe(true), 10_000);
});

afterAll(async () => {
  for (const { reconciler, kernel } of opened) {
    await reconciler.stop();
    kernel.close();
  }
  main.close();
});

function mayReach(from: number, to: number): boolean {
  return from === to || (policies[from] === "open" && policies[to] === "open");
}

/** Pings every pair at once, because each missing reply takes a second. */
async function matrix(sources: readonly string[], targets: readonly string[]): Promise<string[]> {
  const pairs = sources.flatMap((source) => targets.map((target) => [source, target] as const));
  const reached = await Promise.all(
    pairs.map(async ([source, target]) => [`${source} → ${target}`, await pings(source, target)] as const),
  );
  return reached.filter(([, isReached]) => isReached).map(([pair]) => pair);
}

test.each(hostNumbers)("containers of host %d reach those that their policies let them", async (host) => {
  const own = containers.filter((each) => each.host === host);
  const wanted = own.flatMap((from) =>
    containers
      .filter(({ network }) => mayReach(from.network, network))
      .flatMap(({ addresses }) => addresses.map((ip) => `${from.name} → ${ip}`)),
  );
  const all = containers.flatMap(({ addresses }) => addresses);
  const reached = await matrix(
    own.map(({ name }) => name),
    all,
  );
  expect(reached.toSorted()).toEqual(wanted.toSorted());
});

test("only internal containers cannot reach the outside, other hosts, or services of their own host", async () => {
  for (const outside of ["192.0.2.9", "fd99::9", "192.0.2.2", "192.0.2.1", "fd99::1"]) {
    const reached = await matrix(["p1c0", "p1c2", "p1c4"], [outside]);
    expect(reached).toEqual([`p1c0 → ${outside}`, `p1c2 → ${outside}`]);
  }
});

test("all reach their gateway, which answers DNS", async () => {
  expect(await matrix(["p1c0", "p1c2", "p1c4"], ["169.254.1.1"])).toHaveLength(3);
});

test("internal containers reach only DNS at their gateway", async () => {
  const inside = (netns: string, script: string) =>
    spawn("nsenter", [`--net=/run/netns/${netns}`, process.execPath, "-e", script], { stdio: "ignore" });
  const services = inside(
    "p1",
    "for (const port of [53, 2222]) net.createServer((c) => c.destroy()).listen(port)",
  );
  onTestFinished(() => void services.kill());
  const connects = (netns: string, host: string, port: number) => {
    const script = `net.connect(${port}, "${host}", () => process.exit(0)).setTimeout(2000, () => process.exit(1))`;
    return new Promise((resolve) => inside(netns, script).on("close", (status) => resolve(status === 0)));
  };
  await vi.waitFor(async () => expect(await connects("p1c0", "169.254.1.1", 2222)).toBe(true));
  run("ip -n p1c4 address add fe80::77/64 dev eth0 nodad");
  expect(await pings("p1c4", "fe80::1%eth0")).toBe(true);
  const reached = [
    connects("p1c4", "169.254.1.1", 53),
    connects("p1c4", "169.254.1.1", 2222),
    connects("p1c4", "fe80::1%eth0", 2222),
  ];
  expect(await Promise.all(reached)).toEqual([true, false, false]);
});

test("the outside reaches all but internal containers; their own host reaches those, too", async () => {
  const all = containers.filter(({ host }) => host === 1).flatMap(({ addresses }) => addresses);
  const internal = containers.find(({ name }) => name === "p1c4")?.addresses ?? [];
  const open = all.filter((ip) => !internal.includes(ip));
  expect(await matrix(["stranger"], all)).toEqual(open.map((ip) => `stranger → ${ip}`));
  expect(await matrix(["p1"], all)).toHaveLength(all.length);
});

test.each(hostNumbers)(
  "a guest on a bridge of host %d and the separate networks do not reach each other",
  async (host) => {
    const guest = `guest${host}`;
    const shared = containers.filter(
      ({ network }) => !separate.includes(network) && policies[network] !== "internal",
    );
    const others = ["192.0.2.1", "fd99::2", "192.0.2.9", "169.254.1.1"];
    const all = containers.flatMap(({ addresses }) => addresses);
    const own = containers.filter((each) => each.host === host).map(({ name }) => name);
    const [fromGuest, toGuest] = await Promise.all([
      matrix([guest], [...all, ...others]),
      matrix(own, ["172.17.0.2", "fd17::2"]),
    ]);
    expect(fromGuest).toEqual(
      [...shared.flatMap(({ addresses }) => addresses), ...others].map((ip) => `${guest} → ${ip}`),
    );
    expect(toGuest).toEqual(
      [1, 3].flatMap((network) => ["172.17.0.2", "fd17::2"].map((ip) => `p${host}c${network} → ${ip}`)),
    );
  },
);

test.each([
  ["its own host", "192.0.2.1", "input"],
  ["another host", "192.0.2.2", "from_host_bridge"],
])("a guest on a bridge cannot send into the tunnel of %s", async (_, address, chain) => {
  const inside = (netns: string, ...command: readonly string[]) =>
    spawnSync("ip", ["netns", "exec", netns, ...command], { encoding: "utf8" }).stdout;
  const listed = () => inside("p1", "nft", "list", "chain", "inet", "heddle", chain);
  expect(listed()).toMatch(/_ports .*counter packets 0 /);
  inside("guest1", "bash", "-c", `echo > /dev/udp/${address}/4789`);
  await vi.waitFor(() => expect(listed()).toMatch(/_ports .*counter packets 1 /));
});

describe("reaches()", () => {
  /** Together they have every ordered pair of policies in two different networks. */
  const rounds: readonly (readonly Isolation[])[] = [
    ["isolated", "isolated", "open", "open", "shared"],
    ["shared", "shared", "internal", "internal", "open"],
    ["internal", "isolated", "shared", "open", "isolated"],
  ];
  const apply = async (changed: readonly FabricNetwork[]) => {
    for (const { reconciler, desired } of opened) {
      reconciler.setDesired({ ...desired, networks: changed });
      expect((await reconciler.reconcileNow()).problems).toEqual([]);
    }
  };
  afterAll(() => apply(networks));

  test("is tried with all 16 pairs of policies", () => {
    const pairs = rounds.flatMap((round) => round.flatMap((a, i) => round.toSpliced(i, 1).map((b) => a + b)));
    expect(new Set(pairs).size).toBe(16);
  });

  test.each(rounds)(
    "agrees with the packets between networks that are %s, %s, %s, %s and %s",
    async (...round) => {
      const changed = networks.map((network, i) => ({ ...network, policy: round[i] ?? network.policy }));
      await apply(changed);
      const targets = [
        ...containers.flatMap(({ network, addresses }) =>
          addresses.map((ip) => ({ ip, to: changed[network] })),
        ),
        ...["192.0.2.9", "fd99::9"].map((ip) => ({ ip, to: undefined })),
      ];
      const wanted = changed.flatMap((from, i) =>
        targets.filter(({ to }) => reaches(from, to)).map(({ ip }) => `p1c${i} → ${ip}`),
      );
      const sources = changed.map((_, i) => `p1c${i}`);
      const addresses = targets.map(({ ip }) => ip);
      expect(await matrix(sources, addresses)).toEqual(wanted);
    },
  );
});

describe("the floor of tenants", () => {
  /** Stand-ins for the metadata services and for a range of the site, on the outside host. */
  const metadata = ["192.0.2.10", "fd99::10"];
  const site = ["192.0.2.11", "fd99::11"];
  const rangesOf = (ips: readonly string[]) => ips.map((ip) => hostCidr(parseIp(ip)));
  const roles: readonly Partial<FabricNetwork>[] = [
    { tenant: "a", deny: rangesOf(metadata) },
    { tenant: "b", deny: rangesOf(metadata) },
    { policy: "shared", deny: [parseCidr("0.0.0.0/0"), parseCidr("::/0")] },
    { policy: "open", deny: rangesOf(site) },
    { policy: "isolated", tenant: "a" },
  ];
  const addressesOf = (name: string) => containers.find((each) => each.name === name)?.addresses ?? [];
  const underlay = (host: number) => remoteOf(host).underlay;
  const at = (ips: readonly string[], ...ports: readonly number[]) =>
    ips.flatMap((ip) => ports.map((port) => `${ip} ${port}`));
  /** The container of network N has the port 8000 + N of its host. */
  const portsOf = (host: number) =>
    networks.flatMap((_, i) =>
      addressesOf(`p${host}c${i}`).map(
        (ip): PublishedPort => ({ protocol: "tcp", hostPort: 8000 + i, ip, port: 80 }),
      ),
    );
  const inside = (netns: string, script: string) =>
    spawn("nsenter", [`--net=/run/netns/${netns}`, process.execPath, "-e", script]);
  const servers: ReturnType<typeof inside>[] = [];

  /** Returns the targets that accept a connection. */
  async function reached(netns: string, targets: readonly string[]): Promise<string[]> {
    const script = `Promise.all(${JSON.stringify(targets)}.map((target) => new Promise((resolve) => {
      const [host, port] = target.split(" ");
      net.connect(port, host, () => resolve(target)).setTimeout(1500, () => resolve([])).on("error", () => resolve([]));
    }))).then((all) => { console.log(JSON.stringify(all.flat())); process.exit(); })`;
    return JSON.parse(await text(inside(netns, script).stdout));
  }

  beforeAll(async () => {
    for (const ip of [...metadata, ...site])
      run(`ip -n stranger address add dev eth0 ${ip}/${ip.includes(":") ? "64 nodad" : 24}`);
    const machines = hostNumbers.flatMap(underlay);
    for (const [i, { reconciler, desired }] of opened.entries()) {
      const other = 2 - i;
      reconciler.setDesired({
        ...desired,
        networks: networks.map((network, n) => ({ ...network, ...roles[n] })),
        published: portsOf(i + 1),
        floor: {
          machines,
          apis: machines.map((ip) => ({ ip, port: 8501 })),
          ownApi: { port: 8501 },
          // As if port 8003 still belonged to a container of tenant b.
          remotePorts: [
            {
              node: `p${other}`,
              addresses: underlay(other),
              ports: portsOf(other)
                .filter(({ hostPort }) => hostPort !== 8002)
                .map((port, n, all) =>
                  port.hostPort === 8003 ? { ...port, ip: all[n - 2]?.ip ?? port.ip } : port,
                ),
            },
          ],
        },
      });
      expect((await reconciler.reconcileNow()).problems).toEqual([]);
    }
    const listen = `for (const port of [53, 80, 8501]) net.createServer((c) => c.destroy()).listen(port); setImmediate(console.log, 1)`;
    const names = ["stranger", "p1", "p2", ...containers.map(({ name }) => name)];
    servers.push(...names.map((name) => inside(name, listen)));
    await Promise.all(servers.map(({ stdout }) => once(stdout, "data")));
    return () => {
      for (const server of servers) server.kill();
    };
  }, 60_000);

  test("nft lists the table as it was planned, so a second pass changes nothing", async () => {
    for (const { reconciler } of opened) expect((await reconciler.dryRun()).ruleset).toBeUndefined();
  });

  test("each network reaches exactly its own part of containers, nodes and the outside", async () => {
    const hosts = hostNumbers.flatMap(underlay);
    const network = (n: number) =>
      at(
        hostNumbers.flatMap((host) => addressesOf(`p${host}c${n}`)),
        80,
      );
    const outside = ["192.0.2.9", "fd99::9"];
    const all = [
      ...networks.flatMap((_, n) => network(n)),
      ...at(hosts, 53, 80, 8000, 8001, 8002, 8003, 8004, 8501),
      ...at(["169.254.1.1", "fe80::1%eth0"], 53, 80),
      ...at([...outside, ...metadata, ...site], 80),
    ];
    const dns = "169.254.1.1 53";
    const ofTenants = [...network(2), dns, ...at(hosts, 8501), ...at([...outside, ...site], 80)];
    const wanted = {
      p1c0: [...ofTenants, ...network(0), ...at(hosts, 8000, 8004)],
      p1c1: [...ofTenants, ...network(1), ...at(hosts, 8001), ...at(underlay(2), 8003)],
      p1c2: [...network(2), dns, "169.254.1.1 80"],
      p1c3: [
        ...[2, 3].flatMap(network),
        ...at(hosts, 53, 80, 8000, 8001, 8002, 8003, 8004, 8501),
        ...at(["169.254.1.1"], 53, 80),
        ...at([...outside, ...metadata], 80),
      ],
    };
    const found = await Promise.all(
      Object.keys(wanted).map(async (name) => [name, (await reached(name, all)).toSorted()]),
    );
    expect(found).toEqual(Object.entries(wanted).map(([name, targets]) => [name, targets.toSorted()]));
  });

  test("the rules go with the last tenant and the last denied range", async () => {
    for (const { reconciler, desired } of opened) {
      reconciler.setDesired(desired);
      expect((await reconciler.reconcileNow()).problems).toEqual([]);
    }
    const listed = spawnSync("ip", "netns exec p1 nft list table inet heddle".split(" "), {
      encoding: "utf8",
    });
    expect(listed.stdout).toContain("chain isolation");
    expect(listed.stdout).not.toMatch(/tenant|deni|remote|serving|machine/);
  });
});
