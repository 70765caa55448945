import { describe, expect, test } from "vitest";
import { parseIp } from "../base/addr/index.ts";
import { allows, decide, type PolicyConnection, type PolicyEnd } from "./allows.ts";
import { nodeLabels, nodesNetwork } from "./network-policy.ts";
import { peerGroupsOf } from "./peer-group.ts";
import { policyOf } from "./policy-of.ts";
import { readPolicies } from "./read-policies.ts";

const head = "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata:\n  name: test\n";

/** The first example of Kubernetes' documentation. */
const documented = `${head}  namespace: default
spec:
  podSelector:
    matchLabels:
      role: db
  policyTypes:
  - Ingress
  - Egress
  ingress:
  - from:
    - ipBlock:
        cidr: 172.17.0.0/16
        except:
        - 172.17.1.0/24
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: myproject
    - podSelector:
        matchLabels:
          role: frontend
    ports:
    - protocol: TCP
      port: 6379
  egress:
  - to:
    - ipBlock:
        cidr: 10.0.0.0/24
    ports:
    - protocol: TCP
      port: 5978
`;

function read(text: string) {
  return readPolicies([{ name: "file", text }]).policies;
}

function endpoint(ip: string, network: string, labels = {}): PolicyEnd {
  return { ip: parseIp(ip), network, labels };
}

const db = endpoint("10.9.0.1", "default", { role: "db" });
const frontend = endpoint("10.9.0.2", "default", { role: "frontend" });
const other = endpoint("10.9.0.3", "default");
const project = endpoint("10.8.0.1", "myproject");
const outside = (ip: string): PolicyEnd => ({ ip: parseIp(ip) });

function isAllowed(
  text: string,
  from: PolicyEnd,
  to: PolicyEnd,
  port = 80,
  protocol: PolicyConnection["protocol"] = "tcp",
): boolean {
  return allows(read(text).map(policyOf), { from, to, protocol, port });
}

describe("readPolicies", () => {
  test("reads a policy as Kubernetes documents it", () => {
    expect(read(documented).map(policyOf)).toEqual([
      {
        name: "test",
        network: "default",
        endpoints: [{ key: "role", operator: "In", values: ["db"] }],
        ingress: [
          {
            peers: [
              { kind: "block", cidr: "172.17.0.0/16", except: ["172.17.1.0/24"] },
              {
                kind: "endpoints",
                networks: [{ key: "kubernetes.io/metadata.name", operator: "In", values: ["myproject"] }],
                endpoints: [],
              },
              { kind: "endpoints", endpoints: [{ key: "role", operator: "In", values: ["frontend"] }] },
            ],
            ports: [{ protocol: "tcp", first: 6379, last: 6379 }],
          },
        ],
        egress: [
          {
            peers: [{ kind: "block", cidr: "10.0.0.0/24", except: [] }],
            ports: [{ protocol: "tcp", first: 5978, last: 5978 }],
          },
        ],
      },
    ]);
  });

  test("reads several documents, Windows line ends, and the lists of kubectl", () => {
    const two = `${documented}---\n---\n${documented.replace("name: test", "name: second")}`;
    expect(read(two.replaceAll("\n", "\r\n"))).toEqual(read(two));
    const items = read(two);
    expect(items.map(({ metadata }) => metadata.name)).toEqual(["test", "second"]);
    const list = JSON.stringify({ apiVersion: "v1", kind: "List", items, metadata: { resourceVersion: "" } });
    expect(read(list)).toEqual(items);
  });

  test.each([
    ["a misspelt field", "spec:\n  podSelector: {}\n  ingres: []\n", 7, 'spec has no field "ingres"'],
    [
      "a misspelt field of a peer",
      "spec:\n  ingress:\n  - from:\n    - podSelecter: {}\n",
      8,
      '"podSelecter"',
    ],
    ["a number as label", "spec:\n  podSelector:\n    matchLabels:\n      v: 1\n", 8, "in quotes"],
    ["a colon without its space", "spec:\n  ingress:\n  - ports: [{port:80}]\n", 7, "without a value"],
    ["a port that kubectl reads as octal", "spec:\n  ingress:\n  - ports: [{port: 0443}]\n", 7, "443"],
    ["a comment in place of a port", "spec:\n  ingress:\n  - ports:\n    - port: #80\n", 8, "comment"],
    ["a tag", "spec:\n  podSelector:\n    matchLabels:\n      a: !not b\n", 8, "tag"],
    ["a reserved label", "spec:\n  podSelector:\n    matchLabels:\n      __proto__: b\n", 8, "reserved"],
    ["a port name in capitals", "spec:\n  ingress:\n  - ports:\n    - port: HTTP\n", 8, "lower-case"],
    [
      "a range from a name",
      "spec:\n  ingress:\n  - ports:\n    - port: http\n      endPort: 90\n",
      9,
      "as a number",
    ],
    ["a quoted port", 'spec:\n  ingress:\n  - ports:\n    - port: "80"\n', 8, "remove the quotes"],
    [
      "a label without a value",
      "spec:\n  podSelector:\n    matchLabels:\n      app:\n",
      8,
      "value is missing",
    ],
    ["a no-break space after a colon", "spec:\n  podSelector:\u00a0{}\n  ingress: []\n", 6, "U+00A0"],
    ["a no-break space as indentation", "spec:\n\u00a0\u00a0podSelector: {}\n", 6, "U+00A0"],
    ["the end of a Markdown block", "spec: {}\n```\n", 6, "Markdown"],
    ["a template", "spec:\n  {{- if .Values.open }}\n  ingress: [{}]\n", 6, "helm template"],
    ["a repeated field", "spec:\n  ingress: []\n  ingress: [{}]\n", 7, "unique"],
    ["deep brackets", `spec: ${"[".repeat(1_000_000)}`, 5, "nested deeper"],
    ["a port out of range", "spec:\n  ingress:\n  - ports:\n    - port: 70000\n", 8, "65535"],
    [
      "an end before the start",
      "spec:\n  ingress:\n  - ports:\n    - port: 9\n      endPort: 8\n",
      9,
      "below port 9",
    ],
    ["an end without a start", "spec:\n  ingress:\n  - ports:\n    - endPort: 8\n", 8, "needs port"],
    ["no peer", "spec:\n  ingress:\n  - from:\n    - podSelector:\n", 8, "expected podSelector"],
    [
      "two kinds of peer",
      "spec:\n  ingress:\n  - from:\n    - podSelector: {}\n      ipBlock: {cidr: 10.0.0.0/8}\n",
      8,
      "two entries",
    ],
    ["an empty rule", "spec:\n  ingress:\n  -\n", 7, "expected object"],
    ["no block", "spec:\n  ingress:\n  - from:\n    - ipBlock: {cidr: 10.0.0.1}\n", 8, "address block"],
    [
      "an exception outside",
      "spec:\n  ingress:\n  - from:\n    - ipBlock: {cidr: 10.0.0.0/8, except: [11.0.0.0/16]}\n",
      8,
      "part of 10.0.0.0/8",
    ],
    [
      "an operator without values",
      "spec:\n  podSelector:\n    matchExpressions:\n    - {key: a, operator: In}\n",
      8,
      "In needs values",
    ],
    ["no specification", "", 1, "spec"],
    ["broken YAML", "spec: [\n", 6, ""],
  ])("refuses %s and names the line", (_, spec, line, why) => {
    expect(() => read(head + spec)).toThrow(
      expect.objectContaining({
        code: "POLICY_INVALID",
        message: expect.stringContaining(why),
        details: { path: "file", line },
      }),
    );
  });

  test("leaves the YAML of other objects to their programs, also in a list", () => {
    const list = (port: string) => `apiVersion: v1\nkind: List\nitems:
- { apiVersion: v1, kind: Pod, spec: { mode: 0644, image: !env &unused a } }
- apiVersion: networking.k8s.io/v1
  kind: NetworkPolicy
  metadata: { name: a, labels: { version: 1.10 } }
  spec: { podSelector: { matchLabels: { 1.10: a } }, ingress: [{ ports: [{ port: ${port} }] }] }`;
    expect(read(list("80"))[0]?.spec.podSelector).toEqual({ matchLabels: { "1.10": "a" } });
    expect(() => read(list("0x50"))).toThrow("line 8");
  });

  test("refuses a misspelt kind, a file without a policy, and a name that occurs twice", () => {
    expect(() => read(documented.replace("NetworkPolicy", "NetworkPolcy"))).toThrow("line 2: kind");
    expect(() => read("# nothing\n")).toThrow("no network policy");
    expect(() => read(`${documented}---\n${documented}`)).toThrow("default/test");
  });
});

describe("the meaning of a policy", () => {
  test.each([
    [frontend, db, 6379, true],
    [frontend, db, 6380, false],
    [other, db, 6379, false],
    [project, db, 6379, true],
    [outside("172.17.2.1"), db, 6379, true],
    [outside("172.17.1.1"), db, 6379, false],
    [db, outside("10.0.0.7"), 5978, true],
    [db, outside("10.0.1.7"), 5978, false],
    [db, frontend, 6379, false],
    [db, db, 1, true],
    [frontend, other, 6379, true],
  ])("is that of the documented example: %o to %o, port %i: %s", (from, to, port, expected) => {
    expect(isAllowed(documented, from, to, port)).toBe(expected);
  });

  /** Kubernetes' defaults, and its examples of policies for all endpoints. */
  test.each([
    ["deny all ingress", "podSelector: {}\n  policyTypes: [Ingress]", false, true],
    ["allow all ingress", "podSelector: {}\n  ingress: [{}]\n  policyTypes: [Ingress]", true, true],
    ["deny all egress", "podSelector: {}\n  policyTypes: [Egress]", true, false],
    ["allow all egress", "podSelector: {}\n  egress: [{}]\n  policyTypes: [Egress]", true, true],
    ["deny everything", "podSelector: {}\n  policyTypes: [Ingress, Egress]", false, false],
    ["ingress is restricted without policyTypes", "podSelector: {}", false, true],
    ["an empty egress restricts nothing without policyTypes", "egress: []", false, true],
    ["a rule for egress restricts both", "egress: [{to: [{ipBlock: {cidr: 1.0.0.0/8}}]}]", false, false],
    [
      "rules of a direction that is not a type are ignored",
      "policyTypes: [Ingress]\n  egress: [{ports: [{port: 1}]}]",
      false,
      true,
    ],
    ["empty peers are everybody", "ingress: [{from: []}]", true, true],
    ["a port without a protocol is TCP", "ingress: [{ports: [{port: 80}]}]", true, true],
    ["a protocol without a port is all of its ports", "ingress: [{ports: [{protocol: UDP}]}]", false, true],
    ["a range of ports includes its ends", "ingress: [{ports: [{port: 70, endPort: 80}]}]", true, true],
    [
      "both selectors of one entry must match",
      "ingress: [{from: [{namespaceSelector: {}, podSelector: {matchLabels: {a: b}}}]}]",
      false,
      true,
    ],
    [
      "two entries add up",
      "ingress: [{from: [{podSelector: {matchLabels: {a: b}}}, {namespaceSelector: {}}]}]",
      true,
      true,
    ],
    [
      "NotIn matches endpoints without the label",
      "podSelector: {matchExpressions: [{key: role, operator: NotIn, values: [db]}]}",
      false,
      true,
    ],
    ["Exists does not", "podSelector: {matchExpressions: [{key: role, operator: Exists}]}", true, true],
  ])("%s", (_, spec, ingress, egress) => {
    const text = `${head}spec:\n  ${spec}\n`;
    expect([isAllowed(text, project, other), isAllowed(text, other, project)]).toEqual([ingress, egress]);
  });

  test("admits nodes only by a selector that asks for them", () => {
    const node = {
      ...endpoint("192.0.2.1", nodesNetwork.name, nodeLabels("h1", { rack: "a" })),
      networkLabels: nodesNetwork.labels,
    };
    const from = (peer: string) => `${head}spec:\n  ingress: [{from: [{${peer}}]}]\n`;
    const nodes = 'namespaceSelector: {matchLabels: {heddle.io/nodes: "true"}}';
    expect(isAllowed(from(nodes), node, db)).toBe(true);
    expect(isAllowed(from(`${nodes}, podSelector: {matchLabels: {rack: a}}`), node, db)).toBe(true);
    expect(
      isAllowed(from(`${nodes}, podSelector: {matchLabels: {kubernetes.io/hostname: h2}}`), node, db),
    ).toBe(false);
    expect(isAllowed(from("namespaceSelector: {}, podSelector: {matchLabels: {rack: a}}"), node, db)).toBe(
      false,
    );
    expect(isAllowed(from(nodes), endpoint("10.9.0.4", "default", nodesNetwork.labels), db)).toBe(false);
  });

  test("is the sum of all policies", () => {
    const closed = `${head}spec:\n  podSelector: {}\n`;
    const open = `${head.replace("test", "open")}spec:\n  ingress: [{ports: [{port: 80}]}]\n`;
    expect(isAllowed(closed, project, other)).toBe(false);
    expect(isAllowed(`${closed}---\n${open}`, project, other)).toBe(true);
    expect(isAllowed(`${closed}---\n${open}`, project, other, 80, "udp")).toBe(false);
  });
});

describe("decide", () => {
  const policies = read(documented).map(policyOf);
  const [policy] = policies;
  const ask = (from: PolicyEnd, to: PolicyEnd, direction: "ingress" | "egress") =>
    decide(policies, { from, to, protocol: "tcp", port: 6379 }, direction);

  test("names the rule that allows a connection, or the policies that refuse it", () => {
    expect(ask(frontend, db, "ingress")).toEqual({ kind: "allowed", policy, rule: 0 });
    expect(ask(frontend, db, "egress")).toEqual({ kind: "open" });
    expect(ask(other, db, "ingress")).toEqual({ kind: "refused", policies });
  });

  test("knows endpoints of other nodes by their peer groups", () => {
    const groups = new Set(policies.flatMap(peerGroupsOf).map(({ id }) => id));
    const far = { ip: parseIp("10.9.0.9"), network: "default" };
    expect(ask({ ...far, groups }, db, "ingress").kind).toBe("allowed");
    expect(ask({ ...far, groups: new Set() }, db, "ingress").kind).toBe("refused");
  });
});

test.each([
  ["from", "  ingress:\n  - from:\n    # - podSelector: {}\n", 7],
  ["port", "  egress:\n  - ports:\n    - port:\n", 8],
  ["matchLabels", "  ingress:\n  - from:\n    - podSelector:\n        matchLabels:\n", 9],
])("a file to apply needs a value for %s in a rule", (field, rules, line) => {
  const files = [{ name: "p.yaml", text: `${head}spec:\n${rules}` }];
  expect(() => readPolicies(files, undefined, "apply")).toThrow(`line ${line}: ${field} has no value`);
  expect(readPolicies(files).policies).toHaveLength(1);
});
