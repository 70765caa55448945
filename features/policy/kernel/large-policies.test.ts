/** Large policies: the size of their rules, their meaning for real packets, and what other containers notice of them. */
import * as fc from "fast-check";
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from "vitest";
import { cidrFromIp, type Family, type Ip, ipAdd, parseIp } from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { type Kernel, openKernel } from "../../../kernel/index.ts";
import { type NetworkPolicy, peerGroupsOf } from "../../../policy/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { writtenPolicy } from "../../../test/fakes/random-policies.ts";
import { expected, inputOf, type Member, members, outside } from "../../../test/lab/filter-members.ts";
import { FilterRig, ipOf } from "../../../test/lab/filter-rig.ts";
import { requireSandbox } from "../../../test/world.ts";
import { FilterDesigner } from "./design-filter.ts";
import type { FilterInput } from "./filter-input.ts";
import { filterTables } from "./filter-parts.ts";
import { filterLimits } from "./limits.ts";
import { PolicyFilter } from "./policy-filter.ts";

requireSandbox();

const times = <T>(length: number, each: (i: number) => T) => Array.from({ length }, (_, i) => each(i));
const block = (cidr: string, except: readonly string[] = []) => ({ ipBlock: { cidr, except } });
const range4 = (i: number) => `20.${i >> 7}.${(i & 127) * 2}.0/24`;
const range6 = (i: number) => `2a00:${(2 * i + 2).toString(16)}::/32`;
const udp = (port: number) => ({ protocol: "UDP", port });
const app = (name: string) => ({ podSelector: { matchLabels: { app: name } } });
const admitting = (network: string, name: string, ...ingress: object[]) =>
  writtenPolicy(network, name, { ingress });

describe("the table grows by the sum of", () => {
  const many = (length: number, from: string) => times(length, (i) => ipAdd(parseIp(from), i));
  const ofRules = (...rules: object[]) => inputOf([admitting("a", "wide", ...rules)]);

  /** Counts its rules and elements. */
  function sizeOf(input: FilterInput): number {
    const parts = filterTables(new FilterDesigner().design(input).table).flatMap((table) => table.parts);
    const sizes = parts.flatMap((part) =>
      part.kind === "chain"
        ? part.rules.map((rule) => rule.split(",").length)
        : [...(part.groups?.values() ?? [])].map(({ size }) => size),
    );
    return sizes.reduce((sum, size) => sum + size);
  }

  test.each<[string, (n: number) => FilterInput]>([
    [
      "ranges and ports",
      (n) => ofRules({ from: times(n, (i) => block(range4(i))), ports: times(n, (i) => udp(1000 + 2 * i)) }),
    ],
    [
      "exceptions and ports",
      (n) =>
        ofRules({ from: [block("20.0.0.0/8", times(n, range4))], ports: times(n, (i) => udp(1 + 2 * i)) }),
    ],
    [
      "selectors and named ports",
      (n) => ofRules({ from: times(n, (i) => app(`a${i}`)), ports: times(n, (i) => ({ port: `p${i}` })) }),
    ],
    [
      "peers and rules",
      (n) => {
        const input = ofRules(...times(n, (i) => ({ from: [app("all"), app(`a${i}`)] })));
        const [large] = input.policies.flatMap(peerGroupsOf);
        return { ...input, remoteMembers: (id) => (id === large?.id ? many(n, "10.9.0.1") : []) };
      },
    ],
    [
      "pools and rules",
      (n) => {
        const input = ofRules(
          ...times(n, (i) => ({ from: [{ namespaceSelector: {} }], ports: [udp(i + 1)] })),
        );
        const more = times(n, (i) => ({ name: `n${i}`, pools: [cidrFromIp(parseIp(`10.9.${i}.0`), 24)] }));
        return { ...input, networks: [...input.networks, ...more] };
      },
    ],
    [
      "policies and endpoints",
      (n) => ({
        ...inputOf([
          ...times(n, (i) => admitting("a", `common${i}`, { ports: [udp(i + 1)] })),
          ...times(n, (i) => writtenPolicy("a", `own${i}`, app(`a${i}`))),
        ]),
        endpoints: many(n, "10.1.0.1").map((ip, i) => ({
          network: "a",
          ips: [ip],
          labels: { app: `a${i}` },
        })),
      }),
    ],
  ])("%s, not by their product", (_, inputWith) => {
    const n = 250;
    expect(sizeOf(inputWith(n))).toBeLessThan((n * n) / 5);
  });
});

describe("in the kernel", () => {
  let main: Kernel;
  let kernel: Kernel;
  let rig: FilterRig;
  let input: FilterInput;
  let filter: PolicyFilter;
  let clock: ManualClock;

  beforeAll(async () => {
    main = openKernel();
    rig = new FilterRig(members);
    kernel = await main.inside(rig.netns);
    await vi.waitFor(() => expect(rig.probe(6)).toEqual(expected([], 6)), 20_000);
  });

  afterEach(async () => {
    await filter.stop();
    vi.restoreAllMocks();
    rig.inNode("nft flush ruleset");
  });

  afterAll(() => {
    rig.close();
    kernel.close();
    main.close();
  });

  /** Network `a` belongs to a tenant. */
  function set(policies: readonly NetworkPolicy[], all = members): void {
    const plain = inputOf(policies, all);
    const networks = plain.networks.map((each) => (each.name === "a" ? { ...each, tenant: "a" } : each));
    input = { ...plain, networks };
  }

  function start(policies: readonly NetworkPolicy[], all = members): Promise<void> {
    clock = new ManualClock();
    filter = new PolicyFilter({ kernel, clock, input: () => input });
    set(policies, all);
    return filter.update();
  }

  const without = (name: string) => members.filter((member) => member.name !== name);
  const ipsOf = (name: string) => members.find((member) => member.name === name)?.ips ?? [];
  const ofOutside = outside.ips.map((ip, i) => block(cidrFromIp(ip, i === 0 ? 24 : 32)));
  const huge = admitting("a", "huge", {
    from: [
      ...times(10_000, (i) => block(range4(i))),
      ...times(10_000, (i) => block(range6(i))),
      ...ofOutside,
    ],
    ports: [udp(80), ...times(1800, (i) => udp(1000 + 2 * i))],
  });
  const fromWeb = (network: string, port = 80) =>
    admitting(network, "web", { from: [app("web")], ports: [udp(port)] });

  /** Ranges around the rig's addresses, of few lengths, so that some lengths have enough of them for a set. */
  const near = (family: Family) => {
    const ips = members.flatMap((member: Member) => ipOf(member, family) ?? []);
    const lengths = family === 4 ? [0, 8, 23, 30, 31, 32, 32] : [0, 8, 15, 126, 127, 128, 128];
    const range = (ip: Ip) =>
      fc.constantFrom(...lengths).map((length) => ({ length, cidr: cidrFromIp(ip, length) }));
    const ranges = fc.constantFrom(...ips).chain(range);
    return fc.tuple(ranges, fc.subarray(ips), fc.constantFrom(...lengths)).map(([outer, inner, length]) => {
      const inside = inner.filter(
        (ip) => length > outer.length && cidrFromIp(ip, outer.length) === outer.cidr,
      );
      return block(
        outer.cidr,
        inside.map((ip) => cidrFromIp(ip, length)),
      );
    });
  };
  const ports = fc
    .record({ first: fc.integer({ min: 50, max: 110 }), more: fc.constantFrom(0, 0, 0, 1, 3, 7) })
    .map(({ first, more }) => ({ ...udp(first), endPort: first + more }));
  const list = <T>(each: fc.Arbitrary<T>, maxLength: number) => fc.array(each, { maxLength, size: "max" });

  test("long lists of ranges, exceptions and ports admit what the reference implementation does", async () => {
    await start([]);
    const peers = list(fc.oneof(near(4), near(6)), 24);
    await fc.assert(
      fc.property(peers, list(ports, 30), fc.boolean(), async (some, ports, isIngress) => {
        const spec = isIngress
          ? { ingress: [{ from: some, ports }] }
          : { policyTypes: ["Egress"], egress: [{ to: some, ports }] };
        const policies = [writtenPolicy("a", "lists", spec)];
        set(policies);
        await filter.update();
        for (const family of [4, 6] as const) expect(rig.probe(family)).toEqual(expected(policies, family));
      }),
      { numRuns: 60 },
    );
  }, 120_000);

  test("each of many policies and rules for one endpoint counts", async () => {
    const others = times(300, (i) => admitting("a", `p${i}`, { ports: [udp(1000 + i)] }));
    const long = admitting("a", "long", ...times(600, (i) => ({ ports: [udp(2000 + i)] })), {
      from: ofOutside,
    });
    const policies = [...others, fromWeb("a"), long];
    await start(policies);
    expect(rig.probe()).toEqual(expected(policies));
  }, 60_000);

  test("20,000 ranges come and go in slices, with the previous or the new rules after each", async () => {
    const before = [fromWeb("a")];
    const after = [huge];
    await start(before);
    const states = [expected(before), expected(after)];
    const nftApply = kernel.nftApply.bind(kernel);
    const sizes: number[] = [];
    vi.spyOn(kernel, "nftApply").mockImplementation(async (script, options) => {
      sizes.push(String(script).split(",").length);
      await nftApply(script, options);
      expect(states).toContainEqual(rig.probe());
    });
    set(after);
    await filter.update();
    expect([rig.probe(), rig.probe(6)]).toEqual([states[1], expected(after, 6)]);
    expect(rig.inNode("nft --terse list table inet heddle_policy").split("\n").length).toBeLessThan(200);
    set(before);
    await filter.update();
    expect(rig.probe()).toEqual(states[0]);
    expect(rig.inNode("nft list table inet heddle_policy")).not.toContain("2a00:");
    expect(Math.max(...sizes)).toBeLessThan(1.1 * filterLimits.filterSliceElements);
  }, 120_000);

  test("a container and another owner's change do not wait for a large first policy", async () => {
    await start([], without("b2"));
    const among = (texts: readonly string[], target: string) =>
      texts.filter((text) => text.includes(` ${target}`));
    const open = among(expected([]), "a");
    const restricted = among(expected([fromWeb("b")]), "b");
    set([huge, fromWeb("b")]);
    const large = filter.switchTo({ owners: new Set(["a"]), policies: [huge] });
    const small = filter.switchTo({ owners: new Set([undefined]), policies: [fromWeb("b")] });
    await Promise.all([small, filter.admit(ipsOf("b2"))]);
    const probed = rig.probe();
    expect([among(probed, "a"), among(probed, "b")]).toEqual([open, restricted]);
    await large;
    expect(filter.restricts("ingress", parseIp("10.1.0.1"))).toBe(true);
  }, 60_000);

  test("a change of two owners switches in one transaction, also for a container that starts meanwhile", async () => {
    // The restriction moves from the clients in `b` to the servers in `a`, and back.
    const ofClients = writtenPolicy("b", "closed", { policyTypes: ["Egress"] });
    await start([ofClients], without("b2"));
    const states = [expected([ofClients]), expected([huge])];
    const nftApply = kernel.nftApply.bind(kernel);
    const probes: string[][] = [];
    vi.spyOn(kernel, "nftApply").mockImplementation(async (script, options) => {
      await nftApply(script, options);
      probes.push(rig.probe());
    });
    const change = { owners: new Set(["a", undefined]), policies: [ofClients, huge] };
    set([huge]);
    const switched = filter.switchTo(change);
    await filter.admit(ipsOf("b2"));
    await switched;
    const loading = probes.splice(0);
    expect([loading.length > 4, loading.at(-1)]).toEqual([true, states[1]]);
    // From the first pass until the switch, the new container is closed.
    const earlier = states[0]?.filter((text) => !text.includes("b2"));
    for (const probed of loading) expect([earlier, ...states]).toContainEqual(probed);
    set([ofClients]);
    await Promise.all([filter.switchTo(change), filter.update()]);
    for (const probed of probes) expect(states).toContainEqual(probed);
  }, 120_000);

  test("a container with a large policy is closed until it is loaded, and its neighbour starts before it", async () => {
    const policies = [{ ...huge, endpoints: writtenPolicy("a", "db", app("db")).endpoints }];
    await start(policies, without("a2").slice(1));
    set(policies);
    const slow = filter.admit(ipsOf("a2"));
    await filter.admit(ipsOf("a1"));
    const probed = rig.probe();
    expect(probed).toContain("outside a1:81");
    expect(probed.filter((text) => text.includes("a2"))).toEqual([]);
    await slow;
    expect(rig.probe().filter((text) => text.includes(" a2"))).toEqual(["outside a2:80"]);
  }, 60_000);

  /** Makes nft refuse the rules of the policy `a/broken`. */
  function breakPolicy() {
    const nftApply = kernel.nftApply.bind(kernel);
    return vi
      .spyOn(kernel, "nftApply")
      .mockImplementation((script, options) =>
        nftApply(String(script).replaceAll('comment "a/broken"', "unknown"), options),
      );
  }
  const broken = { ...fromWeb("a", 81), name: "broken" };

  const allowingNothing = (policy: NetworkPolicy) => ({ ...policy, ingress: [] });

  test("a policy that nft refuses allows nothing and fails only its own containers, until nft accepts it", async () => {
    await start([fromWeb("a")], without("a3"));
    const fault = breakPolicy();
    const policies = [broken, fromWeb("b")];
    set(policies);
    const [own, other] = await Promise.allSettled([filter.admit(ipsOf("a3")), filter.admit(ipsOf("b2"))]);
    expect([own.status, other.status]).toEqual(["rejected", "fulfilled"]);
    await expect(filter.update()).rejects.toThrow("load policy a/broken");
    expect(filter.status.problem?.message).toMatch(/^load policy a\/broken: .*nft says/);
    expect(filter.refusedPolicies).toEqual(new Set(["a/broken"]));
    expect(rig.probe()).toEqual(expected([allowingNothing(broken), fromWeb("b")]));
    expect(rig.inNode("nft list tables")).toBe("table inet heddle_policy\n");
    fault.mockRestore();
    await clock.advance(filterLimits.refusedPolicyRetryMs);
    await vi.waitFor(() => expect(filter.status.problem).toBeUndefined(), 20_000);
    expect(rig.probe()).toEqual(expected(policies));
  }, 60_000);

  test("the other policies of its owner are in force beside a refused one, from the start and after each change", async () => {
    breakPolicy();
    const ofDb = { ...broken, endpoints: writtenPolicy("a", "db", app("db")).endpoints };
    const wide = admitting("a", "wide", { from: ofOutside });
    await expect(start([ofDb, wide, fromWeb("a")])).rejects.toThrow("a/broken");
    expect(rig.probe()).toEqual(expected([allowingNothing(ofDb), wide, fromWeb("a")]));
    for (const others of [[fromWeb("a")], [huge], []]) {
      set([ofDb, ...others]);
      await expect(filter.update()).rejects.toThrow("a/broken");
      expect(rig.probe()).toEqual(expected([allowingNothing(ofDb), ...others]));
    }
  }, 60_000);

  test("a policy whose peers cannot be followed fails no other container", async () => {
    await start([]);
    set([fromWeb("a"), fromWeb("b")]);
    const [ofTenant] = peerGroupsOf(fromWeb("a"));
    const remoteMembers = (id: string) => {
      if (id === ofTenant?.id) throw new FabricError("CONTROL_LIMIT", "subscribe: too many views");
      return [];
    };
    input = { ...input, remoteMembers };
    await filter.admit(ipsOf("b2"));
    expect(rig.probe()).toEqual(expected([allowingNothing(fromWeb("a")), fromWeb("b")]));
    expect(filter.status.problem?.message).toBe(
      "load policy a/web: subscribe: too many views; change or remove that policy",
    );
  });

  test("the new labels of a network do not mix with the previous policy while its successor is loaded", async () => {
    const fromStage = (stage: string) =>
      admitting("a", "stage", { from: [{ ...app("web"), namespaceSelector: { matchLabels: { stage } } }] });
    const label = (stage: string, policies: readonly NetworkPolicy[]) => {
      set(policies);
      input = {
        ...input,
        networks: input.networks.map((each) => (each.name === "b" ? { ...each, labels: { stage } } : each)),
        endpoints: input.endpoints.map((each) =>
          each.network === "b" ? { ...each, networkLabels: { stage } } : each,
        ),
      };
    };
    await start([]);
    label("old", [fromStage("old")]);
    await filter.update();
    label("new", [fromStage("new"), huge]);
    await filter.pass();
    const toA1 = () => rig.probe().filter((text) => text.endsWith("a1:80"));
    expect(toA1()).toEqual(["b1 a1:80"]);
    await filter.update();
    expect(toA1()).toEqual(["b1 a1:80", "outside a1:80"]);
  }, 60_000);
});
