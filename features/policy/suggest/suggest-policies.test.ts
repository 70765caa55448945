import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Flow, FlowEnd, LabelledContainer } from "../../../api/index.ts";
import { parseIp } from "../../../base/addr/index.ts";
import {
  allows,
  decideQuery,
  type Labels,
  loadPolicyReader,
  type NetworkPolicy,
  nodeLabels,
  nodesNetwork,
  type PolicyEnd,
  type PolicyRule,
  policyOf,
  selects,
} from "../../../policy/index.ts";
import { type Choice, isChosen, suggestPolicies } from "./suggest-policies.ts";
import { suggestionYaml } from "./suggestion-yaml.ts";

const { readPolicies } = await loadPolicyReader();
const shop: Choice = { network: "shop", labels: {}, names: [] };

function container(
  number: number,
  name: string,
  labels: Labels,
  more: Partial<LabelledContainer> = {},
): LabelledContainer {
  const identity = Object.keys(labels).slice(0, 1);
  return {
    node: "h1",
    network: "shop",
    name,
    addresses: [`10.1.0.${number}`],
    labels,
    identity,
    lookups: { answered: [], failed: [] },
    ...more,
  };
}

function endOf(end: LabelledContainer | FlowEnd): FlowEnd {
  if ("kind" in end) return end;
  const { node, network, name, addresses } = end;
  return { kind: "container", address: addresses[0] ?? "", node, network, container: name };
}

function flow(
  from: LabelledContainer | FlowEnd,
  to: LabelledContainer | FlowEnd,
  port?: number,
  more: Partial<Flow> = {},
): Flow {
  const service = port === undefined ? { protocol: "icmp" } : { protocol: "tcp", port };
  return {
    atMs: 0,
    node: "h1",
    verdict: "allowed",
    from: endOf(from),
    to: endOf(to),
    count: 1,
    ...service,
    ...more,
  };
}

const outside = (address: string, ...names: string[]): FlowEnd => ({
  kind: "outside",
  address,
  ...(names.length > 0 && { names }),
});
const node = (number: number): FlowEnd => ({
  kind: "node",
  address: `192.0.2.${number}`,
  node: `h${number}`,
});
const web = container(1, "web-1", { app: "web" });
const db = container(2, "db-1", { app: "db" }, { node: "h2" });

function yamlOf(containers: readonly LabelledContainer[], flows: readonly Flow[], choice = shop): string {
  return suggestionYaml([], suggestPolicies(containers, flows, choice).policies);
}

const read = (text: string) => readPolicies([{ name: "-", text }]).policies;

test("a policy names its peers by labels, nodes and DNS names, and explains an address", () => {
  const pod = container(
    3,
    "prod/pay-x1",
    { app: "pay" },
    { network: "pods", pod: { cluster: "k", namespace: "prod" } },
  );
  const flows = [
    flow(web, db, 5432, { via: { address: "10.2.0.1", port: 80, service: "db" } }),
    flow(web, outside("198.51.100.1", "b.example.org", "a.example.org"), 443),
    flow(web, pod, 443),
    flow(web, outside("2001:db8::1"), 25),
    flow(node(1), web, 81),
    flow(node(2), web, 80),
    flow(outside("203.0.113.7"), web, 80, { via: { address: "192.0.2.1", port: 8080 } }),
    flow(web, outside("198.51.100.9"), 22, { verdict: "refused", rule: "egress" }),
  ];
  const containers = [web, db, pod, container(4, "db-2", { app: "db" })];
  expect(yamlOf(containers, flows, { labels: {}, names: ["web-1"] })).toMatchInlineSnapshot(`
    "---
    # For web-1.
    # Behind the service address of db, only instances like those seen are admitted.
    # Left out: 1 flow that the fabric refused, or would refuse now.
    apiVersion: networking.k8s.io/v1
    kind: NetworkPolicy
    metadata:
      name: web
      namespace: shop
      annotations:
        heddle.io/dns: allowed-names
    spec:
      podSelector:
        matchLabels: { app: web }
      policyTypes: [ Ingress, Egress ]
      ingress:
        - from:
            - namespaceSelector:
                matchLabels: { heddle.io/nodes: "true" }
              podSelector:
                matchLabels: { kubernetes.io/hostname: h2 }
            # by address: an outside client of port 8080; for all clients, remove "from"
            - ipBlock: { cidr: 203.0.113.7/32 }
          ports:
            - { protocol: TCP, port: 80 }
      egress:
        - to:
            - namespaceSelector:
                matchLabels: { heddle.io/cluster: k, kubernetes.io/metadata.name: prod }
              podSelector:
                matchLabels: { app: pay }
            - domainNames:
                - a.example.org
                - b.example.org
          ports:
            - { protocol: TCP, port: 443 }
        - to:
            # also matches db-2, with the same stable labels
            - podSelector:
                matchLabels: { app: db }
          ports:
            - { protocol: TCP, port: 5432 }
        - to:
            # by address: no name was looked up for it at 169.254.1.1
            - ipBlock: { cidr: 2001:db8::1/128 }
          ports:
            - { protocol: TCP, port: 25 }"
  `);
});

test("a connection that a policy has refused since is not admitted, and an audited one is", () => {
  const audit = { policies: ["shop/web"], rules: ["egress"], reason: "" };
  const flows = [
    flow(web, db, 1),
    flow(web, db, 1, { verdict: "refused", rule: "egress", atMs: 1 }),
    flow(web, db, 3, { reason: "opened before the current policies" }),
    flow(web, db, 3, { audit }),
    flow(web, db, 5, { audit }),
  ];
  expect(yamlOf([web, db], flows).match(/port: \d+/g)).toEqual(["port: 5", "port: 5"]);
});

test("a flow without a port opens no port and is a gap, unless that is asked for", () => {
  const flows = [flow(web, db, 80), flow(web, db), flow(web, db, 0), flow(web, node(1))];
  const { policies, gaps } = suggestPolicies([web, db], flows, shop);
  expect(policies[0]?.policy.spec.ingress).toMatchObject([{ ports: [{ protocol: "TCP", port: 80 }] }]);
  expect(gaps).toEqual([
    expect.stringMatching(/: icmp from web-1 to db-1, tcp port 0 from web-1 to db-1; .*--portless/),
  ]);
  expect(yamlOf([web, db], flows)).toContain("# Not admitted: icmp from web-1 to db-1");
  expect(yamlOf([web, db], flows, { ...shop, admitsPortless: true })).not.toContain("ports:");
});

test("the client of another node's published port gets a rule for that node", () => {
  const flows = [flow(web, node(2), 8080), flow(web, db, 80, { via: { address: "192.0.2.2", port: 8080 } })];
  expect(read(yamlOf([web, db], flows))[1]?.spec.egress).toMatchObject([
    { to: [{ podSelector: { matchLabels: { "kubernetes.io/hostname": "h2" } } }], ports: [{ port: 8080 }] },
  ]);
});

test("a name that points at the container's own node stays allowed", () => {
  const text = yamlOf([web], [flow(web, { ...node(1), names: ["registry.corp.example"] }, 443)]);
  expect(decideQuery(read(text).map(policyOf), candidateOf(web), "registry.corp.example").kind).toBe(
    "allowed",
  );
});

test("a hostile name becomes neither a wildcard nor a line of the file", () => {
  const hostile = container(1, "x\nspec: {}", { app: "no" });
  const text = yamlOf([hostile], [flow(hostile, outside("198.51.100.1", "*.example.org", "a\n---\n"), 443)]);
  expect(read(text)).toMatchObject([
    {
      spec: {
        podSelector: { matchLabels: { app: "no" } },
        egress: [{ to: [{ ipBlock: { cidr: "198.51.100.1/32" } }] }],
      },
    },
  ]);
  expect(text).toContain("DNS queries are not limited");
});

test("unknown labels and chosen pods are gaps", () => {
  const pod = container(3, "prod/pay", { app: "pay" }, { pod: { cluster: "k", namespace: "prod" } });
  expect(suggestPolicies([web, pod], [flow(web, db, 80)], shop).gaps).toEqual([
    expect.stringMatching(/^pods .*prod\/pay$/),
    expect.stringMatching(/unknown: db-1$/),
  ]);
});

test("rules beyond the size of a policy continue in further ones", () => {
  const flows = Array.from({ length: 3000 }, (_, i) => flow(outside(`198.18.${i >> 8}.${i & 255}`), web, 80));
  const policies = read(yamlOf([web], flows));
  expect(policies.slice(0, 2).map(({ metadata }) => metadata.name)).toEqual(["web", "web-2"]);
  expect(policies.flatMap(({ spec }) => spec.ingress?.flatMap(({ from }) => from))).toHaveLength(3000);
});

const scenes = fc
  .array(
    fc.record({
      labels: fc.record(
        { app: fc.constantFrom("a", "b"), tier: fc.constantFrom("x", "y") },
        { requiredKeys: [], noNullPrototype: true },
      ),
      node: fc.constantFrom("h1", "h2"),
      place: fc.constantFrom(
        {},
        {},
        { network: "lab" },
        { network: "pods", pod: { cluster: "k", namespace: "shop" } },
      ),
    }),
    { minLength: 1, maxLength: 6 },
  )
  .chain((specs) => {
    const containers = specs.map((spec, i) =>
      container(i + 1, `c${i}`, spec.labels, { node: spec.node, ...spec.place }),
    );
    const inner = fc.constantFrom(...containers.map(endOf));
    const other = fc.constantFrom(node(1), node(2), outside("198.51.100.1"), outside("2001:db8::1"));
    const named = fc.constantFrom(
      outside("198.51.100.1", "a.example.org"),
      outside("198.51.100.2", "a.example.org", "b.example.org"),
    );
    const ends = fc.oneof(
      fc.tuple(inner, inner),
      fc.tuple(inner, fc.oneof(other, named)),
      fc.tuple(other, inner),
    );
    const flows = fc
      .tuple(ends, fc.constantFrom(80, 80, 81, 82, 443, undefined), fc.constantFrom("tcp", "udp"))
      .map(([[from, to], port, protocol]) => flow(from, to, port, port ? { protocol } : {}));
    const choice = fc.constantFrom<Choice>(
      shop,
      { labels: { app: "a" }, names: [] },
      { labels: {}, names: ["c0"] },
    );
    return fc.record({
      containers: fc.constant(containers),
      flows: fc.array(flows, { maxLength: 16 }),
      choice,
    });
  });

function candidateOf({ network, labels, pod, name }: LabelledContainer) {
  return pod
    ? { network, pod: { ...pod, name, labels, namespaceLabels: {}, namedPorts: [] } }
    : { network, labels };
}

/** Whatever has a label or a name gets another address, which a rule by address would miss. */
function connectionsOf(containers: readonly LabelledContainer[], flows: readonly Flow[]) {
  const moved = (address: string) => parseIp(address.replace(/^\d+/, "172"));
  const ends = ({ kind, address, node = "", names }: FlowEnd): PolicyEnd[] => {
    const known = containers.find(({ addresses }) => addresses.includes(address));
    if (known)
      return [{ ...candidateOf(known), ip: known.identity.length > 0 ? moved(address) : parseIp(address) }];
    if (kind === "node")
      return [
        {
          ip: moved(address),
          network: nodesNetwork.name,
          networkLabels: nodesNetwork.labels,
          labels: nodeLabels(node, {}),
        },
      ];
    return names?.map((name) => ({ ip: moved(address), names: [name] })) ?? [{ ip: parseIp(address) }];
  };
  const isOwnNode = ({ from, to }: Flow) => from.node === to.node && [from.kind, to.kind].includes("node");
  return flows
    .filter((each) => !isOwnNode(each))
    .flatMap(({ from, to, protocol, port = 0 }) => {
      const kind = protocol === "tcp" || protocol === "udp" ? protocol : "other";
      return ends(from).flatMap((source) =>
        ends(to).map((target) => ({ from: source, to: target, protocol: kind, port }) as const),
      );
    });
}

/** Returns each list of rules that lacks one rule, peer, name or port. */
function smaller(rules: readonly PolicyRule[]): (readonly PolicyRule[])[] {
  const lessOne = <T>(items: readonly T[]) =>
    items.length > 1 ? items.map((_, i) => items.toSpliced(i, 1)) : [];
  return rules.flatMap(({ peers, ports }, at) => {
    const names = peers.flatMap((peer, i) =>
      peer.kind === "names"
        ? lessOne(peer.patterns).map((patterns) => peers.with(i, { ...peer, patterns }))
        : [],
    );
    const single = ports.flatMap((port) =>
      "name" in port
        ? []
        : Array.from({ length: port.last - port.first + 1 }, (_, i) => ({
            ...port,
            first: port.first + i,
            last: port.first + i,
          })),
    );
    const variants = [
      ...[...lessOne(peers), ...names].map((fewer) => ({ peers: fewer, ports })),
      ...lessOne(single).map((fewer) => ({ peers, ports: fewer })),
    ];
    return [rules.toSpliced(at, 1), ...variants.map((rule) => rules.with(at, rule))];
  });
}

function modelOf(
  containers: readonly LabelledContainer[],
  flows: readonly Flow[],
  choice: Choice,
): readonly NetworkPolicy[] {
  const text = yamlOf(containers, flows, choice);
  return text === "" ? [] : read(text).map(policyOf);
}

test("every seen flow is allowed, and no rule, peer, name or port can be dropped", async () => {
  await fc.assert(
    fc.property(scenes, ({ containers, flows, choice }) => {
      const policies = modelOf(containers, flows, { ...choice, admitsPortless: true });
      const connections = connectionsOf(containers, flows);
      const admitAll = (these: readonly NetworkPolicy[]) => connections.every((each) => allows(these, each));
      expect(admitAll(policies)).toBe(true);
      const { gaps } = suggestPolicies(containers, flows, { ...choice, admitsPortless: true });
      expect(gaps.join()).not.toContain("would refuse");
      for (const { from, to } of connections)
        for (const name of to.names ?? []) expect(decideQuery(policies, from, name).kind).toBe("allowed");
      for (const [at, policy] of policies.entries())
        for (const direction of ["ingress", "egress"] as const)
          for (const rules of smaller(policy[direction] ?? []))
            expect(admitAll(policies.with(at, { ...policy, [direction]: rules }))).toBe(false);
    }),
    { numRuns: 300 },
  );
});

test("the policies select the chosen containers and their twins, and the order of the flows does not matter", async () => {
  await fc.assert(
    fc.property(scenes, ({ containers, flows, choice }) => {
      const policies = modelOf(containers, flows, choice);
      const kindOf = ({ network, labels }: LabelledContainer) =>
        `${network} ${labels["app"]} ${labels["tier"]}`;
      const chosen = containers.filter((each) => !each.pod && isChosen(each, choice)).map(kindOf);
      for (const each of containers)
        expect(policies.filter((policy) => selects(policy, candidateOf(each)))).toHaveLength(
          chosen.includes(kindOf(each)) ? 1 : 0,
        );
      expect(yamlOf(containers.toReversed(), flows.toReversed(), choice)).toBe(
        yamlOf(containers, flows, choice),
      );
    }),
  );
});

test("a connection without a handshake is a gap, until its client has connected again", () => {
  const subscriber = container(1, "sub", { app: "sub" });
  const broker = container(2, "broker", { app: "broker" });
  const gapsOf = (...flows: Flow[]) => suggestPolicies([subscriber, broker], flows, shop).gaps;
  const pickedUp = flow(subscriber, broker, 1883, { isPickedUp: true });
  expect(gapsOf(pickedUp)).toEqual([
    expect.stringContaining("direction of tcp port 1883 from sub to broker;"),
  ]);
  expect(gapsOf(pickedUp, flow(subscriber, broker, 1883))).toEqual([]);
});
