/** The agent's side of egress by name, with a manual clock and a packet filter that only records. */
import { appendFileSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { type Ip, parseCidr, parseIp } from "../../base/addr/index.ts";
import { readFabricView } from "../../daemon/agent/dataplane/fabric-view.ts";
import type { KernelFailure } from "../../overlay/index.ts";
import type { NetworkPolicy } from "../../policy/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { testDirectory } from "../../test/fixtures/directory.ts";
import type { PolicyEndpoint } from "../policy/kernel/filter-input.ts";
import { EgressNames } from "./egress-names.ts";
import { egressNameLimits as limits } from "./limits.ts";
import type { RefusedQuery } from "./query-limit.ts";

const web = parseIp("10.9.0.1");
const web6 = parseIp("fd09::1");
const other = parseIp("10.9.0.2");
const minuteMs = 60_000;
const policy: NetworkPolicy = {
  name: "web",
  network: "shop",
  endpoints: [{ key: "app", operator: "In", values: ["web"] }],
  egress: [{ peers: [{ kind: "names", patterns: ["*.example.org"] }], ports: [] }],
};
const limiting: NetworkPolicy = { ...policy, limitsQueries: true };
const webEndpoint: PolicyEndpoint = { network: "shop", ips: [web, web6], labels: { app: "web" } };
const records = {
  "ipam/networks/shop": { name: "shop", pools: [{ cidr: "10.9.0.0/16" }, { cidr: "fd09::/64" }] },
  "catalog/nodes/h2": { name: "h2", address: "192.0.2.200", fabric: { underlay: ["2001:db8::200"] } },
  "catalog/nodes/external": { name: "external", address: "192.0.2.201" },
};

type Outcome = "exists" | "missing" | "failed";

class Node {
  readonly clock = new ManualClock();
  readonly refused: RefusedQuery[] = [];
  readonly forgotten: Ip[] = [];
  readonly leases = new Map<Ip, number>();
  readonly hostAddresses: string[] = [];
  readonly file: string;
  readonly filter = {
    status: { hasSegments: false } as { hasSegments: boolean; problem?: KernelFailure },
    learn: async () => {},
    onRepaired: () => () => undefined,
    forget: async (sources: readonly Ip[]) => void this.forgotten.push(...sources),
  };
  all: readonly NetworkPolicy[];
  endpoints: readonly PolicyEndpoint[] = [webEndpoint, { ...webEndpoint, ips: [other] }];
  view = readFabricView(new Map(Object.entries(records)));
  whenKnown = async () => {};
  names: EgressNames;

  constructor(all: readonly NetworkPolicy[], file = join(testDirectory(), "egress-names")) {
    this.all = all;
    this.file = file;
    this.names = this.start();
  }

  /** All addresses but `other` belong to the container web. */
  start(): EgressNames {
    this.names = new EgressNames({
      clock: this.clock,
      policies: this,
      names: {
        at: (ip) => ({ id: `${ip === other}`, name: ip === other ? "other" : "web", runtime: "cni" }),
      },
      view: () => this.view,
      ranges: () => ({ serviceRanges: [parseCidr("100.72.0.0/16")] }),
      hosts: { has: (ip) => this.hostAddresses.includes(ip), whenKnown: async () => {} },
      aliasFile: `${this.file}.aliases`,
      leasedAtMs: (ip) => this.leases.get(ip) ?? 1,
      forwardZones: ["cluster.local"],
      file: this.file,
      onRefused: (query) => this.refused.push(query),
    });
    return this.names;
  }

  /** Returns false if the query is refused. */
  async lookUp(
    name: string,
    addresses: readonly string[] = [],
    { from = web, ttlSeconds = 30, via = [] as readonly string[], outcome = "exists" as Outcome } = {},
  ): Promise<boolean> {
    const onAnswer = await this.names.begin(from, name);
    await onAnswer?.({
      outcome,
      aliases: via.map((name) => ({ name, ttlSeconds })),
      addresses: addresses.map((ip) => ({ ip: parseIp(ip), ttlSeconds })),
    });
    return onAnswer !== undefined;
  }

  admitted(source = web): readonly string[] {
    return this.names.admitted.of(source).map(({ destination }) => destination);
  }

  get row(): string {
    return this.names
      .components()
      .map(({ state, summary }) => `${state}: ${summary}`)
      .join();
  }
}

test("an allowed name admits its addresses for the container's address of each family", async () => {
  const node = new Node([policy]);
  await node.lookUp("api.example.org", ["192.0.2.1", "2001:db8::1"]);
  await node.lookUp("example.org", ["192.0.2.2"]);
  await node.lookUp("label\\.example.org", ["192.0.2.3"]);
  expect([web, web6, other].map((ip) => node.admitted(ip))).toEqual([["192.0.2.1"], ["2001:db8::1"], []]);
  expect(node.names.history.namesOf(web, parseIp("192.0.2.2"))).toEqual(["example.org"]);
});

test("an address stays for its TTL, within ten minutes and one day, and a new answer renews it", async () => {
  const node = new Node([policy]);
  const after = async (minutes: number) => {
    await node.clock.advance(minutes * minuteMs);
    return node.admitted().toSorted();
  };
  await node.lookUp("short.example.org", ["192.0.2.1", "192.0.2.2"], { ttlSeconds: 0 });
  await node.lookUp("hour.example.org", ["192.0.2.3"], { ttlSeconds: 3600 });
  await node.lookUp("long.example.org", ["192.0.2.4"], { ttlSeconds: 2 ** 31 });
  expect(await after(10)).toHaveLength(4);
  await node.lookUp("short.example.org", ["192.0.2.2"]);
  expect(await after(10)).toEqual(["192.0.2.2", "192.0.2.3", "192.0.2.4"]);
  expect(await after(40)).toEqual(["192.0.2.3", "192.0.2.4"]);
  expect(await after(23 * 60 + 1)).toEqual([]);
  node.names.sweep();
  expect(node.names.admitted.size).toBe(0);
});

test.each([
  "10.9.7.7",
  "fd09::77",
  "100.72.0.1",
  "192.0.2.200",
  "2001:db8::200",
  "0.0.0.0",
  "127.0.0.1",
  "::1",
  "169.254.7.7",
  "fe80::1",
  "224.0.0.1",
  "::ffff:169.254.7.7",
  "64:ff9b::a09:707",
  "fd00:ec2::7",
])("no name admits the internal address %s", async (ip) => {
  const node = new Node([policy]);
  await node.lookUp("api.example.org", [ip, "192.0.2.201", "64:ff9b::c000:201"]);
  expect([node.admitted(web), node.admitted(web6)]).toEqual([["192.0.2.201"], ["64:ff9b::c000:201"]]);
  expect(node.row).toMatch(/^ok: .*api\.example\.org gave web the internal address/);
});

test("an address that becomes part of the fabric is withdrawn", async () => {
  const node = new Node([policy]);
  await node.lookUp("api.example.org", ["10.8.0.1", "192.0.2.1"]);
  node.view = { ...node.view, pools: [parseCidr("10.8.0.0/16")] };
  node.names.sweep();
  expect([node.admitted(), node.forgotten]).toEqual([["192.0.2.1"], [web]]);
});

test("a restart keeps the addresses of current leases, whatever else is in the file", async () => {
  const node = new Node([policy]);
  await node.lookUp("api.example.org", ["192.0.2.1"]);
  await node.lookUp("api.example.org", ["192.0.2.1"], { from: other });
  appendFileSync(
    node.file,
    'null\n["10.9.0.1",1,"} ; flush ruleset","a.example.org",9e15]\n["10.9.0.1",1,"192.0',
  );
  node.leases.set(other, 2);
  node.start();
  expect([node.admitted(web), node.admitted(other)]).toEqual([["192.0.2.1"], []]);
  expect(node.row).toContain("no lookup yet by other;");
});

test("the file does not grow with renewals", async () => {
  const node = new Node([policy]);
  const addresses = Array.from({ length: 100 }, (_, index) => `192.0.2.${index}`);
  for (let round = 0; round < 30; round++) {
    await node.lookUp("api.example.org", addresses);
    await node.clock.advance(2 * minuteMs);
  }
  expect(readFileSync(node.file, "utf8").split("\n").length).toBeLessThan(1300);
  node.start();
  expect(node.admitted()).toEqual(addresses);
});

test("the status reports a file that cannot be written, until it can", async () => {
  const node = new Node([policy], join(testDirectory(), "missing/egress-names"));
  await node.lookUp("api.example.org", ["192.0.2.1"]);
  expect(node.row).toMatch(/^degraded: 1 address .*a restart would lose the addresses: ENOENT/);
  mkdirSync(dirname(node.file));
  node.names.sweep();
  expect(node.row).toMatch(/^ok/);
  node.start();
  expect(node.admitted()).toEqual(["192.0.2.1"]);
});

test.each([true, false])(
  "the next holder of an address inherits no lookup and no late answer (end reported: %s)",
  async (isReported) => {
    const node = new Node([policy]);
    const destination = parseIp("192.0.2.1");
    await node.lookUp("api.example.org", [destination]);
    const late = await node.names.begin(web, "slow.example.org");
    await node.names.reuse([web]);
    expect(node.admitted()).toEqual([destination]);
    if (isReported) await node.names.end([web]);
    expect(node.names.history.namesOf(web, destination)).toEqual(["api.example.org"]);
    node.leases.set(web, 2);
    await node.names.reuse([web]);
    await node.lookUp("first.example.org");
    await late?.({ outcome: "exists", aliases: [], addresses: [{ ip: destination, ttlSeconds: 30 }] });
    expect([node.admitted(), node.names.history.namesOf(web, destination), node.forgotten]).toEqual([
      [],
      [],
      [web],
    ]);
  },
);

test("a container at its limit loses its own oldest addresses, and status and metrics say so for a while", async () => {
  const node = new Node([policy]);
  await node.lookUp("api.example.org", ["192.0.2.1"], { from: other });
  for (let index = 0; index < limits.admittedPerContainerMax + limits.displacedBatchMax; index++)
    await node.lookUp(`n${index}.example.org`, [`198.18.${index >> 8}.${index & 255}`]);
  expect(node.admitted()).toHaveLength(limits.admittedPerContainerMax);
  expect([node.admitted()[0], node.admitted(other), node.forgotten]).toEqual([
    "198.18.0.64",
    ["192.0.2.1"],
    [web],
  ]);
  expect(node.row).toMatch(
    /^degraded: .*web has the maximum of 4096 addresses and lost one of n63\.example\.org/,
  );
  expect(node.names.metrics()[1]?.values).toContainEqual({
    value: 64,
    labels: { reason: "container-limit" },
  });
  await node.clock.advance(limits.limitShownMs);
  expect(node.row).toMatch(/^ok/);
});

test("the reply is sent, and the status degraded, when the kernel refuses or hangs", async () => {
  const refusing = new Node([policy]);
  refusing.filter.status.problem = { what: "nft", code: "KERNEL_NFT_REFUSED", message: "no memory" };
  await refusing.lookUp("api.example.org", ["192.0.2.1"]);
  const hanging = new Node([policy]);
  const asked = Promise.withResolvers<void>();
  hanging.filter.learn = () => new Promise(() => asked.resolve());
  const replied = hanging.lookUp("api.example.org", ["192.0.2.1"]);
  await asked.promise;
  await hanging.clock.advance(limits.kernelWaitMs);
  await replied;
  for (const { row } of [refusing, hanging])
    expect(row).toMatch(/^degraded: .*web got an answer for api\.example\.org before the kernel/);
});

test("a limit of queries refuses other names, and only reports them in audit mode", async () => {
  const node = new Node([limiting]);
  expect(await node.lookUp("api.example.org")).toBe(true);
  expect(await node.lookUp("db.shop.svc.cluster.local")).toBe(true);
  expect(await node.lookUp("secret\\.cluster.local")).toBe(false);
  node.all = [{ ...limiting, isAudit: true }];
  node.endpoints = [webEndpoint];
  expect(await node.lookUp("secret.example")).toBe(true);
  expect(node.refused).toEqual([
    { container: web, name: "secret\\.cluster.local", policies: ["shop/web"], isAudit: false },
    { container: web, name: "secret.example", policies: ["shop/web"], isAudit: true },
  ]);
});

test("a query from a container's other network is limited too, and admits addresses in both", async () => {
  const node = new Node([limiting]);
  const from = parseIp("10.7.0.1");
  node.endpoints = [webEndpoint, { network: "open", ips: [from], labels: {} }];
  expect(await node.lookUp("secret.example", [], { from })).toBe(false);
  await node.lookUp("api.example.org", ["192.0.2.1"], { from });
  expect([node.admitted(web), node.admitted(from)]).toEqual([["192.0.2.1"], []]);
});

test("a container of another node is refused if its network limits queries", async () => {
  const node = new Node([limiting]);
  expect(await node.lookUp("api.example.org", [], { from: parseIp("10.9.5.5") })).toBe(false);
  expect(await node.lookUp("api.example.org", [], { from: parseIp("10.7.5.5") })).toBe(true);
});

test("a query waits for the container's labels once, and is refused without them", async () => {
  const node = new Node([limiting]);
  node.endpoints = [webEndpoint, { ...webEndpoint, ips: [other] }].map((each) => ({
    ...each,
    labels: undefined,
  }));
  let waits = 0;
  node.whenKnown = async () => {
    waits++;
    node.endpoints = node.endpoints.with(0, webEndpoint);
  };
  expect(await node.lookUp("api.example.org", ["192.0.2.1"])).toBe(true);
  for (const name of ["a.example.org", "b.example.org"])
    expect(await node.lookUp(name, [], { from: other })).toBe(false);
  expect([waits, node.admitted()]).toEqual([2, ["192.0.2.1"]]);
});

test("an address that a node's host gets is withdrawn", async () => {
  const node = new Node([policy]);
  await node.lookUp("api.example.org", ["192.0.2.1", "192.0.2.2"]);
  node.names.sweep();
  node.hostAddresses.push("192.0.2.2");
  node.names.sweep(true);
  expect([node.admitted(), node.forgotten]).toEqual([["192.0.2.1"], [web]]);
});

test("the target of an allowed name counts as that name, for that container and the CNAME's lifetime", async () => {
  const node = new Node([limiting]);
  expect(await node.lookUp("hop.cdn.test")).toBe(false);
  await node.lookUp("api.example.org", [], { via: ["hop.cdn.test"], ttlSeconds: 3600 });
  await node.lookUp("hop.cdn.test", [], { via: ["edge.cdn.test"], ttlSeconds: 7200 });
  expect(await node.lookUp("edge.cdn.test", ["192.0.2.1"])).toBe(true);
  expect(node.admitted()).toEqual(["192.0.2.1"]);
  expect(node.names.history.namesOf(web, parseIp("192.0.2.1"))[0]).toBe("api.example.org");
  expect(await node.lookUp("edge.cdn.test", [], { from: other })).toBe(false);
  await node.clock.advance(30 * minuteMs);
  node.start();
  expect(await node.names.judge(web, "edge.cdn.test")).toBe("allowed");
  await node.clock.advance(32 * minuteMs);
  expect(await node.lookUp("edge.cdn.test")).toBe(false);
});

test("an alias admits the addresses that the client already has for its target", async () => {
  const node = new Node([policy]);
  await node.lookUp("edge.cdn.test", ["192.0.2.1"]);
  expect(node.admitted()).toEqual([]);
  await node.lookUp("api.example.org", [], { via: ["edge.cdn.test"] });
  expect(node.admitted()).toEqual(["192.0.2.1"]);
});

test("an allowed name within the chain of another name admits nothing", async () => {
  const node = new Node([policy]);
  await node.lookUp("foreign.test", ["192.0.2.1"], { via: ["api.example.org", "target.test"] });
  await node.lookUp("target.test", ["192.0.2.1"]);
  expect(node.admitted()).toEqual([]);
});

test("the next holder of an address inherits no alias, also after a restart", async () => {
  const node = new Node([limiting]);
  await node.lookUp("api.example.org", [], { via: ["edge.cdn.test"] });
  node.start();
  node.leases.set(web, 2);
  await node.names.reuse([web]);
  expect(await node.lookUp("edge.cdn.test")).toBe(false);
});

test("an ExternalName Service is admitted by the rule for the name that it points to", async () => {
  const node = new Node([limiting]);
  const service = "db.shop.svc.cluster.local";
  await node.lookUp(service, ["192.0.2.1"], {
    via: ["db.prod.svc.cluster.local", "db.example.org", "edge.cdn.test"],
  });
  await node.lookUp(service, ["192.0.2.2"], { via: ["foreign.test", "db.example.org"] });
  await node.lookUp(service, ["192.0.2.3"]);
  expect(node.admitted()).toEqual(["192.0.2.1"]);
  expect(await node.lookUp("foreign.test")).toBe(false);
});

test("all addresses of a large answer are admitted, and a rotating name displaces only its own", async () => {
  const node = new Node([policy]);
  await node.lookUp("db.example.org", ["192.0.2.1"]);
  for (const round of [0, 1, 2, 3, 4]) {
    const addresses = Array.from({ length: 1000 }, (_, i) => `198.18.${4 * round + (i >> 8)}.${i & 255}`);
    await node.lookUp("busy.example.org", addresses);
    expect(node.admitted().slice(-1000)).toEqual(addresses);
  }
  expect(node.admitted()[0]).toBe("192.0.2.1");
  expect(node.names.history.namesOf(web, parseIp("192.0.2.1"))).toEqual(["db.example.org"]);
});

test("the asked names are kept unless they do not exist or a policy has closed them since", async () => {
  const node = new Node([]);
  await node.lookUp("_db._tcp.example.org");
  await node.lookUp("_db._tcp.example.org", [], { outcome: "missing" });
  await node.lookUp("api.example.org.search.test", [], { outcome: "missing" });
  await node.lookUp("flaky.test", [], { outcome: "failed" });
  await node.lookUp("db.shop.svc.cluster.local");
  const answered = ["_db._tcp.example.org"];
  expect(node.names.askedBy(web, 1)).toEqual({ answered, failed: ["flaky.test"], isFull: false });
  node.all = [limiting];
  node.endpoints = [webEndpoint];
  expect(node.names.askedBy(web, 1)).toEqual({ answered, failed: [], isFull: false });
  await node.names.end([web]);
  expect([1, 2].map((lease) => node.names.askedBy(web, lease).answered)).toEqual([answered, []]);
});

test("a list of asked names that overflows says so", async () => {
  const node = new Node([]);
  for (let i = 0; i <= limits.askedPerContainerMax; i++) await node.lookUp(`n${i}.example.org`);
  expect(node.names.askedBy(web, 1)).toEqual({ answered: [], failed: [], isFull: true });
});
