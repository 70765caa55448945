/**
 * Against the real nft: containers of a node and a machine outside of it send packets to each other under random
 * policies, and what arrives is compared with the reference implementation.
 */
import { spawnSync } from "node:child_process";
import fc from "fast-check";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { type Ip, ipToBytes, parseCidr, parseIp } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { type Kernel, openKernel } from "../../kernel/index.ts";
import {
  bindSocket,
  closeDescriptor,
  openSocket,
  receive,
  sendTo,
  withinNetns,
  withNetns,
} from "../../kernel/libc/index.ts";
import {
  allows,
  type LabelRequirement,
  labelSelector,
  type NetworkPolicy,
  type PolicyPeer,
  type PolicyRule,
  peerGroupsOf,
} from "../../policy/index.ts";
import { MemoryKernel } from "../../test/fakes/kernel/memory-kernel.ts";
import { requireSandbox } from "../../test/world.ts";
import type { FilterInput } from "./filter-input.ts";
import { PolicyFilter } from "./policy-filter.ts";

requireSandbox();

interface Member {
  readonly name: string;
  readonly ip: Ip;
  readonly network?: string;
  readonly labels?: Readonly<Record<string, string>>;
}

const networks = [
  { name: "a", pools: [parseCidr("10.1.0.0/24"), parseCidr("fd01::/64")] },
  { name: "b", pools: [parseCidr("10.2.0.0/24")] },
];
const outside: Member = { name: "outside", ip: parseIp("192.0.2.9") };
const members: readonly Member[] = [
  { name: "a1", ip: parseIp("10.1.0.1"), network: "a", labels: { app: "web", tier: "front" } },
  { name: "a2", ip: parseIp("10.1.0.2"), network: "a", labels: { app: "db" } },
  { name: "a3", ip: parseIp("10.1.0.130"), network: "a", labels: {} },
  { name: "b1", ip: parseIp("10.2.0.1"), network: "b", labels: { app: "web" } },
  { name: "b2", ip: parseIp("10.2.0.2"), network: "b", labels: { app: "db", tier: "front" } },
  outside,
];
const local = members.filter((member) => member.network !== undefined);
const ports = [80, 81];
const doNotBlock = 0x800;
const datagrams = 2;
const node = "filter-node";

let main: Kernel;
let kernel: Kernel;
const sockets = new Map<string, number>();

function run(command: string): string {
  const { status, stdout, stderr } = spawnSync("sh", ["-ec", command], { encoding: "utf8" });
  if (status !== 0) throw new Error(`${command}: ${stderr}`);
  return stdout;
}

function inNode(command: string): string {
  return run(`nsenter --net=/run/netns/${node} ${command}`);
}

function address(ip: Ip, port: number): Buffer {
  const bytes = Buffer.alloc(16);
  bytes.writeUInt16LE(2, 0);
  bytes.writeUInt16BE(port, 2);
  bytes.set(ipToBytes(ip), 4);
  return bytes;
}

function open(netns: string, port: number): number {
  return withNetns(`/run/netns/${netns}`, (fd) =>
    withinNetns(fd, () => {
      const socket = openSocket(2, datagrams | doNotBlock, 0);
      bindSocket(socket, address(parseIp("0.0.0.0"), port));
      return socket;
    }),
  );
}

beforeAll(() => {
  main = openKernel();
  // Packets of one processor arrive in the order in which they were sent.
  run(`taskset -p 1 ${process.pid}`);
  run(`ip netns add ${node}`);
  inNode("sysctl -qw net.ipv4.ip_forward=1");
  run(`ip -n ${node} link set lo up; ip -n ${node} address add 192.0.2.1/32 dev lo`);
  for (const { name, ip, network } of members) {
    const link = network === undefined ? "up0" : `hd${name}`;
    run(`ip netns add ${name}; ip link add ${link} netns ${node} type veth peer name eth0 netns ${name}`);
    // Without ARP both ends need the same address.
    for (const [netns, end] of [
      [node, link],
      [name, "eth0"],
    ] as const)
      run(`ip -n ${netns} link set ${end} address 02:00:00:00:00:01 arp off up`);
    run(`ip -n ${name} address add ${ip}/32 dev eth0; ip -n ${name} route add default dev eth0`);
    run(`ip -n ${node} route add ${ip} dev ${link}`);
    for (const port of ports) sockets.set(`${name}:${port}`, open(name, port));
  }
});

beforeAll(async () => {
  kernel = await main.inside(`/run/netns/${node}`);
});

afterAll(() => {
  for (const socket of sockets.values()) closeDescriptor(socket);
  kernel.close();
  main.close();
});

const buffer = Buffer.alloc(64);

/** The next packet; the last one is there as soon as it was sent. */
function next(socket: number): string {
  const length = receive(socket, buffer);
  if (length < 0) throw new Error(`expected a packet, got errno ${-length}`);
  return buffer.toString("utf8", 0, length);
}

/** Sends a packet from each member to each other one and port. Each is a new connection for the kernel. */
function probe(): string[] {
  for (const from of members)
    for (const to of members.filter((each) => each !== from))
      for (const port of ports) send(from.name, `${from.name} ${to.name}:${port}`, to.ip, port);
  return received();
}

function send(from: string, text: string, to: Ip, port: number): void {
  const socket = open(from, 0);
  sendTo(socket, Buffer.from(text), address(to, port));
  closeDescriptor(socket);
}

function received(): string[] {
  const end = open(node, 0);
  const arrived: string[] = [];
  for (const { name, ip } of members)
    for (const port of ports) {
      const socket = sockets.get(`${name}:${port}`) ?? -1;
      sendTo(end, Buffer.from("end"), address(ip, port));
      for (let text = next(socket); text !== "end"; text = next(socket)) arrived.push(text);
    }
  closeDescriptor(end);
  return arrived.toSorted();
}

function expected(policies: readonly NetworkPolicy[]): string[] {
  return members
    .flatMap((from) =>
      members.flatMap((to) =>
        ports
          .filter((port) => from !== to && allows(policies, { from, to, protocol: "udp", port }))
          .map((port) => `${from.name} ${to.name}:${port}`),
      ),
    )
    .toSorted();
}

const requirement: fc.Arbitrary<LabelRequirement> = fc
  .record({
    key: fc.constantFrom("app", "tier"),
    operator: fc.constantFrom("In", "NotIn", "Exists", "DoesNotExist"),
    values: fc.subarray(["web", "db", "front"], { minLength: 1 }),
  })
  .map(({ key, operator, values }) => ({
    key,
    operator,
    values: operator === "In" || operator === "NotIn" ? values : [],
  }));
const selector = fc.array(requirement, { maxLength: 2 }).map(labelSelector);
const block = fc.constantFrom<PolicyPeer>(
  {
    kind: "block",
    cidr: parseCidr("10.1.0.0/24"),
    except: [parseCidr("10.1.0.128/25"), parseCidr("10.1.0.2/32")],
  },
  { kind: "block", cidr: parseCidr("0.0.0.0/0"), except: [parseCidr("10.0.0.0/8")] },
  { kind: "block", cidr: parseCidr("192.0.2.9/32"), except: [] },
  { kind: "block", cidr: parseCidr("::/0"), except: [parseCidr("fd00::/8")] },
);
const networkSelector = fc.constantFrom(
  [],
  [{ key: "kubernetes.io/metadata.name", operator: "In" as const, values: ["b"] }],
);
const peer = fc.oneof(
  block,
  fc.record(
    { kind: fc.constant("endpoints" as const), endpoints: selector, networks: networkSelector },
    { requiredKeys: ["kind", "endpoints"] },
  ),
);
const range = fc.constantFrom(
  { protocol: "udp" as const, first: 80, last: 80 },
  { protocol: "udp" as const, first: 81, last: 90 },
  { protocol: "udp" as const, first: 0, last: 65_535 },
  { protocol: "tcp" as const, first: 80, last: 81 },
  { protocol: "sctp" as const, first: 80, last: 81 },
);
const rules: fc.Arbitrary<readonly PolicyRule[]> = fc.array(
  fc.record({ peers: fc.array(peer, { maxLength: 3 }), ports: fc.array(range, { maxLength: 3 }) }),
  { maxLength: 2 },
);
const policy = fc.record(
  { network: fc.constantFrom("a", "b"), endpoints: selector, ingress: rules, egress: rules },
  { requiredKeys: ["network", "endpoints"] },
);
const policySet = fc
  .array(policy, { maxLength: 4 })
  .map((parts) => parts.map((part, i): NetworkPolicy => ({ name: `p${i}`, ...part })));

function inputOf(policies: readonly NetworkPolicy[], endpoints = local): FilterInput {
  return {
    policies,
    networks,
    endpoints: endpoints.map(({ ip, network = "", labels }) => ({ ips: [ip], network, labels })),
    remoteMembers: () => [],
  };
}

test("a policy without rules closes the containers of its network until it is removed", async () => {
  let input = inputOf([closed]);
  const filter = new PolicyFilter({ kernel, clock: systemClock, input: () => input });
  await filter.update();
  expect(probe().filter((text) => text.includes("a1"))).toEqual([]);
  input = inputOf([]);
  await filter.update();
  expect(probe().filter((text) => text.includes("a1"))).not.toEqual([]);
  await filter.stop();
});

test("packets arrive exactly where the reference implementation allows them, whatever the policies were before", async () => {
  let input = inputOf([]);
  const filter = new PolicyFilter({ kernel, clock: systemClock, input: () => input });
  expect(probe()).toEqual(expected([]));
  await fc.assert(
    fc.asyncProperty(policySet, async (policies) => {
      input = inputOf(policies);
      await filter.update();
      expect(probe()).toEqual(expected(policies));
    }),
    { numRuns: 150 },
  );
  input = inputOf([]);
  await filter.update();
  expect(inNode("nft list tables")).toBe("");
  await filter.stop();
}, 120_000);

const closed: NetworkPolicy = { name: "closed", network: "a", endpoints: [], ingress: [], egress: [] };
const onlyDb: NetworkPolicy = {
  ...closed,
  endpoints: labelSelector([{ key: "app", operator: "In", values: ["db"] }]),
};

test("an endpoint without a verdict, or with unknown labels, is closed where there is a policy", async () => {
  let input = inputOf(
    [onlyDb],
    local.filter(({ name }) => name !== "a1"),
  );
  const filter = new PolicyFilter({ kernel, clock: systemClock, input: () => input });
  const ofA1 = () => probe().filter((text) => text.includes("a1"));
  await filter.update();
  expect(ofA1()).toEqual([]);
  input = {
    ...input,
    endpoints: [...input.endpoints, { network: "a", ips: [parseIp("10.1.0.1")], labels: undefined }],
  };
  await filter.update();
  expect(ofA1()).toEqual([]);
  input = inputOf([onlyDb]);
  await filter.update();
  expect(probe()).toEqual(expected([onlyDb]));
  await filter.stop();
});

test("a closed endpoint reaches itself by a published port, and nobody else does", async () => {
  const filter = new PolicyFilter({ kernel, clock: systemClock, input: () => inputOf([closed]) });
  await filter.update();
  const a1 = parseIp("10.1.0.1");
  const host = parseIp("192.0.2.1");
  const publish = [
    "add table ip publish",
    "add chain ip publish inward { type nat hook prerouting priority -100; }",
    `add rule ip publish inward ip daddr ${host} udp dport 80 dnat to ${a1}`,
    "add chain ip publish outward { type nat hook postrouting priority 100; }",
    `add rule ip publish outward ip saddr ${a1} ip daddr ${a1} masquerade`,
  ];
  inNode(`nft '${publish.join("; ")}'`);
  for (const name of ["a1", "a2", "b1", "outside"]) send(name, name, host, 80);
  expect(received()).toEqual(["a1"]);
  inNode("nft delete table ip publish");
  await filter.stop();
});

test("a restarted filter replaces the table that it finds, and repairs what others change", async () => {
  const filter = new PolicyFilter({ kernel, clock: systemClock, input: () => inputOf([closed]) });
  filter.follow();
  await filter.update();
  expect(probe()).toEqual(expected([closed]));
  inNode("nft flush chain inet heddle_policy ingress");
  await vi.waitFor(() => expect(probe()).toEqual(expected([closed])), 10_000);
  inNode("nft delete table inet heddle_policy");
  await vi.waitFor(() => expect(probe()).toEqual(expected([closed])), 10_000);
  await filter.stop();
  expect(probe()).toEqual(expected([closed]));
});

function admitting(app: string, ports: PolicyRule["ports"] = []): NetworkPolicy {
  const endpoints = labelSelector([{ key: "app", operator: "In", values: [app] }]);
  return {
    name: app,
    network: "a",
    endpoints: [],
    ingress: [{ peers: [{ kind: "endpoints", endpoints }], ports }],
  };
}

async function load(input: FilterInput): Promise<string> {
  const filter = new PolicyFilter({ kernel, clock: systemClock, input: () => input });
  await filter.update();
  await filter.stop();
  return inNode("nft list table inet heddle_policy");
}

const udp = (...numbers: number[]) =>
  numbers.map((port) => ({ protocol: "udp" as const, first: port, last: port }));

test("a member on another node passes by its own selection only, and only while it is a member", async () => {
  const first = admitting("first", udp(80));
  const second = admitting("second", udp(81));
  let input = inputOf([first, second]);
  const filter = new PolicyFilter({ kernel, clock: systemClock, input: () => input });
  const asMemberOf = async (...policies: NetworkPolicy[]) => {
    const ids = policies.flatMap(peerGroupsOf).map(({ id }) => id);
    input = { ...input, remoteMembers: (id) => (ids.includes(id) ? [outside.ip, parseIp("fd01::7")] : []) };
    await filter.update();
    return probe().filter((text) => text.startsWith("outside a1"));
  };
  expect(await asMemberOf(first)).toEqual(["outside a1:80"]);
  expect(inNode("nft list set inet heddle_policy peers6")).toContain("fd01::7");
  expect(await asMemberOf(first, second)).toEqual(["outside a1:80", "outside a1:81"]);
  expect(await asMemberOf(second)).toEqual(["outside a1:81"]);
  expect(await asMemberOf()).toEqual([]);
  expect(inNode("nft list set inet heddle_policy peers6")).not.toContain("fd01::7");
  await filter.stop();
});

test("the number of sets does not grow with the policies", async () => {
  const setsFor = async (count: number) => {
    const policies = Array.from({ length: count }, (_, i) => admitting(`app${i}`, udp(80, 443)));
    return (await load(inputOf(policies))).match(/\bset |dport \{/g);
  };
  expect(await setsFor(50)).toEqual(await setsFor(1));
});

test("the rules mean the same after an operator has saved and restored them", async () => {
  const policies = [admitting("web", udp(22, 53, 80, 443)), admitting("db", udp(81))];
  await load(inputOf(policies));
  expect(probe()).toEqual(expected(policies));
  inNode("sh -c '{ echo flush ruleset; nft list ruleset; } | nft -f -'");
  expect(probe()).toEqual(expected(policies));
});

test("a packet's mark does not change its selection", async () => {
  const policies = [admitting("web", udp(80)), admitting("db", udp(81))];
  await load(inputOf(policies));
  inNode(
    "nft 'table ip other { chain c { type filter hook prerouting priority 0; meta mark set 0x4003; }; }'",
  );
  expect(probe()).toEqual(expected(policies));
  inNode("nft delete table ip other");
});

test("the name of a policy stays a comment", async () => {
  const listed = await load(inputOf([{ ...admitting("web"), name: 'x"\nflush ruleset' }]));
  expect(listed).toContain('comment "a/x__flush_ruleset"');
});

test("a node without policies and without their tables runs no nft transaction", async () => {
  const empty = new MemoryKernel();
  const nftApply = vi.spyOn(empty, "nftApply");
  const input = () => ({ policies: [], networks: [], endpoints: [], remoteMembers: () => [] });
  await new PolicyFilter({ kernel: empty, clock: systemClock, input }).update();
  expect(nftApply).not.toHaveBeenCalled();
});
