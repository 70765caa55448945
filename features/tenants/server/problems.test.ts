/** `heddle tenant show` as a team's status. In every test, the second tenant must see nothing. */
import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { statusRow } from "../../../api/index.ts";
import { parseIp } from "../../../base/addr/index.ts";
import { systemClock as clock } from "../../../base/clock/index.ts";
import { type OwnedProblem, problemCodes, traitsOf } from "../../../base/problems/index.ts";
import { noteLimited } from "../../../base/queue/index.ts";
import { ephemeralTokensPrefix } from "../../../control/index.ts";
import { sharesOf } from "../../../daemon/agent/tenants/tenant-report.ts";
import { federationPart, nodeReportsPart, serverWatchPart } from "../../../daemon/server/index.ts";
import { ShutOutNodes } from "../../../daemon/server/shut-out-nodes.ts";
import { ipamKeys } from "../../../ipam/index.ts";
import { gateway4 } from "../../../overlay/index.ts";
import { serviceOwner } from "../../../registry/index.ts";
import { putRecord } from "../../../store/index.ts";
import { nodeRecord } from "../../../test/fixtures/api.ts";
import { tenantFabric } from "../../../test/fixtures/tenant-fabric.ts";
import { worded } from "../../../test/fixtures/worded.ts";
import { ownedProblems } from "../../addresses/server/owned-problems.ts";
import { publicAddressesPart } from "../../addresses/server/part.ts";
import { peersPart } from "../../peers/server/part.ts";
import { reportWrite } from "../../sets/records.ts";
import type { Tenant } from "../shapes.ts";

const dayMs = 24 * 3600_000;
const row = (code: string, summary = "secret of the operator") => ({
  name: "row",
  code,
  summary,
  fix: "secret",
});
const path = (node: string) => ({
  ...row(""),
  node,
  backend: "vxlan",
  family: 4,
  cause: "silent",
  sinceMs: 1,
});
const losing = (...nodes: string[]) => ({
  status: { rows: [], paths: { probed: 3, unprobed: 0, failingCount: 1, failing: nodes.map(path) } },
});

/** The operator has the nodes h1 to h3. Physics has the machine p1 and a service on h1, and genomics has g1 and one on h3. */
async function open(networks: readonly object[] = []) {
  const fabric = await tenantFabric();
  const { ask, root, registry, writer, parts, physics, genomics } = fabric;
  onTestFinished(() => void vi.restoreAllMocks());
  for (const network of networks) await ask(root, "POST", "/v1/heddle/networks", network);
  const owners = { h1: undefined, h2: undefined, h3: undefined, p1: "physics", g1: "genomics" };
  for (const [name, tenant] of Object.entries(owners)) {
    const { fabric: identity = expect.unreachable(), ...node } = nodeRecord(name);
    await writer.upsertNode({ ...node, fabric: { ...identity, ...(tenant && { tenant }) } });
  }
  const down = new Set<string>();
  const reports = new Map<string, Record<string, unknown>>();
  vi.spyOn(registry, "isLive").mockImplementation((node) => !down.has(node));
  vi.spyOn(parts.get(nodeReportsPart), "share").mockImplementation((node, name, schema) => {
    const value = schema.safeParse(reports.get(node)?.[name]).data;
    return value === undefined ? undefined : { value, isCurrent: !down.has(node) };
  });
  const register = (Node: string, Service: object, Status?: string) =>
    ask(root, "PUT", "/v1/catalog/register", {
      Node,
      Address: "127.0.0.1",
      SkipNodeUpdate: true,
      Service: { ID: "physics-web", Service: "physics-web", Address: "10.60.0.5", Port: 80, ...Service },
      ...(Status && { Check: { Name: "web", CheckID: "physics-c", ServiceID: "physics-web", Status } }),
    });
  await register("h1", {});
  await register("h3", { ID: "genomics-web", Service: "genomics-web", Address: "10.61.0.5" });
  const of = async (token: string, tenant: string) =>
    ((await ask(token, "GET", `/v1/heddle/tenants/${tenant}`)) as Tenant).problems;
  const shown = async (token = physics) => {
    expect(await of(genomics, "genomics")).toEqual([]);
    const problems = await of(token, "physics");
    expect(JSON.stringify(problems)).not.toMatch(/secret|genomics|g1/);
    return problems.map(({ summary }) => summary);
  };
  return { ...fabric, down, reports, register, shown, of };
}

test("a failing check of the tenant is its problem, unless the node is down", async () => {
  const { register, shown, down } = await open();
  expect(await shown()).toEqual([]);
  await register("h1", {}, "warning");
  expect(await shown()).toEqual(["checks of service physics-web have a warning"]);
  await register("h1", {}, "critical");
  expect(await shown()).toEqual([
    "checks of service physics-web are critical, so DNS leaves out those instances",
  ]);
  down.add("h1").add("h2");
  expect(await shown()).toEqual([
    "node h1: the agent is down, so DNS leaves out the tenant's services there",
  ]);
});

test("a node that was down before the server's start concerns the tenants whose blocks it has", async () => {
  const { store, down, shown } = await open();
  down.add("h2");
  expect(await shown()).toEqual([]);
  await store.txn({
    success: [putRecord(`${ipamKeys.blocksOf("physics")}0`, { network: "physics", node: "h2" })],
  });
  expect(await shown()).toEqual([expect.stringMatching(/^node h2: the agent is down/)]);
});

test("no row of an operator's node shows its words, and only a declared effect shows a sentence", async () => {
  const { reports, shown } = await open();
  for (const code of [...problemCodes(), "of-a-later-release", "constructor"]) {
    for (const node of ["h1", "h2"]) reports.set(node, { status: { rows: [row(code)] } });
    const { effect } = traitsOf(code);
    const isShown = effect !== undefined && !code.startsWith("path-");
    expect(await shown(), code).toEqual(isShown ? [`node h1: ${effect}`] : []);
  }
});

test("only a cause that the tenant sees replaces its consequence", async () => {
  const { reports, shown } = await open();
  reports.set("h1", { status: { rows: [row("host-disk"), row("cni-unavailable")] } });
  expect(await shown()).toEqual(["node h1: new containers get no address"]);
  reports.set("h1", { status: { rows: [row("conntrack-full"), row("host-container-probes")] } });
  expect(await shown()).toEqual(["node h1: containers may be refused new connections"]);
});

test("a lost path is one problem, if both nodes run the tenant's containers", async () => {
  const { reports, shown } = await open();
  reports.set("h1", losing("h2", "h3", "g1")).set("h2", losing("h1"));
  expect(await shown()).toEqual([]);
  reports.set("h2", { ...losing("h1"), addresses: { "10.60.0.0/16": [1, 0] } });
  expect(await shown()).toEqual(["nodes h1 and h2: packets between containers are lost"]);
});

test("a tenant's machine shows all its problems once, and says nothing about another tenant", async () => {
  const { reports, shown, down } = await open();
  const found = ["physics", "genomics"].map((tenant) => ({
    tenant,
    code: "port-published-twice" as const,
    entry: "80",
  }));
  reports.set("p1", {
    ...sharesOf([...found, { tenant: "genomics", summary: "forged", fix: "" }]),
    lostNames: [{ name: "genomics-db", sinceMs: Date.now() + 1 }],
    status: {
      rows: [row("host-disk", "the disk is full"), row("port-published-twice", "80 twice")].map((each) => ({
        ...each,
        fix: "mend it",
      })),
      shortages: [{ network: "genomics", pools: ["10.61.0.0/16"] }],
    },
  });
  expect(await shown()).toEqual(["node p1: row: the disk is full", "node p1: row: 80 twice"]);
  down.add("p1");
  expect(await shown()).toEqual([expect.stringMatching(/^node p1: the agent is down/)]);
});

test("a machine does not become a node of another tenant by reporting that tenant's addresses", async () => {
  const { ask, root, reports, shown } = await open();
  reports.set("p1", { addresses: { "10.61.0.0/16": [1, 0] } });
  const Check = { Name: "disk", Status: "critical" };
  await ask(root, "PUT", "/v1/catalog/register", {
    Node: "p1",
    Address: "127.0.0.1",
    SkipNodeUpdate: true,
    Check,
  });
  expect(await shown()).toEqual([expect.stringMatching(/^checks of node p1 are critical/)]);
});

test("the entries that nodes report get the declared sentence, and equal ones are one problem", async () => {
  const { reports, shown } = await open();
  for (const code of problemCodes()) {
    for (const node of ["h1", "h2"])
      reports.set(node, { "tenant-entries": { physics: [{ code, names: "web" }] } });
    const summary = traitsOf(code).forOwner?.summary?.("web");
    expect(await shown(), code).toEqual(summary ? [`nodes h1, h2: ${summary}`] : []);
  }
});

test("a node's own words get a fix for the team, and those without a code stay", async () => {
  const { reports, of, physics } = await open();
  const advice = { summary: "web lacks names", fix: "restart Docker" };
  reports.set("h1", sharesOf([{ tenant: "physics", code: "docker-other-resolver", ...advice }]));
  reports.set("h2", { "tenant-problems": { physics: [{ ...advice, summary: "old" }] } });
  expect(await of(physics, "physics")).toEqual([
    { summary: "node h1: web lacks names", fix: expect.stringContaining(`--dns ${gateway4}`) },
    { summary: "node h2: old", fix: "restart Docker" },
  ]);
});

test("lost names and full pools are those of the tenant, and not of its predecessor", async () => {
  const { reports, shown } = await open();
  const sinceMs = Date.now() + 1;
  reports.set("h2", {
    lostNames: [
      { name: "physics-db", sinceMs },
      { name: "cache", network: "physics", sinceMs },
      { name: "physics-old", sinceMs: 1 },
      { name: "secret", sinceMs },
    ],
    status: { rows: [row("pool-full")], shortages: [{ network: "physics", pools: ["10.60.0.0/16"] }] },
  });
  expect(await shown()).toEqual([
    expect.stringMatching(/^pool 10.60.0.0\/16 of network physics is full: .* no block is left for node h2$/),
    "service physics-db has no instance any more, and clients on node h2 ask for it",
    "network physics has no container cache any more, and clients on node h2 ask for it",
  ]);
});

test("a service in two of the tenant's networks that are apart is a problem", async () => {
  const network = { name: "physics-b", policy: "isolated", labels: { "heddle.io/tenant": "physics" } };
  const { register, shown } = await open([{ ...network, pools: [{ cidr: "10.62.0.0/16" }] }]);
  await register("h2", { Address: "10.62.0.5" });
  expect(await shown()).toEqual([expect.stringMatching(/^service physics-web has .*\(physics, physics-b\)/)]);
});

test("a set that is not restored, or whose token ends, is a problem", async () => {
  const { ask, physics, store, shown } = await open();
  const { secret } = await ask(physics, "POST", "/v1/heddle/tenant-tokens", { ttlMs: dayMs });
  await ask(secret, "POST", "/v1/heddle/apply", {
    declaration: { set: "physics-a", keys: { "physics/a": "1" } },
  });
  expect(await shown()).toEqual([]);
  vi.spyOn(clock, "wallMs").mockReturnValue(Date.now() + 0.9 * dayMs);
  expect(await shown()).toEqual([expect.stringMatching(/^the ACL token that applied set physics-a expires/)]);
  await store.txn({ success: [reportWrite("physics-a", { problem: "secret" })] });
  expect(await shown()).toEqual(["set physics-a is not as declared"]);
});

test("the tenant sees its join tokens that end, and its machines that are shut out", async () => {
  const { parts, store, shown } = await open();
  const token = { id: "t1", ephemeral: true, createdAtMs: 0, expiresAtMs: Date.now() + dayMs, usesLeft: 9 };
  const tokens = [
    { ...token, tenant: "physics" },
    { ...token, id: "secret" },
    { ...token, id: "ended", tenant: "physics", expiresAtMs: Date.now() - 1 },
  ];
  await store.txn({ success: tokens.map((each) => putRecord(ephemeralTokensPrefix + each.id, each)) });
  let nowMs = 0;
  const shutOut = new ShutOutNodes({ ...clock, monotonicMs: () => nowMs }, () => false);
  for (nowMs of [0, 20_000])
    for (const node of [{ name: "p9", tenant: "physics" }, { name: "secret" }]) shutOut.noteRefusal(node);
  const server = { rows: shutOut.problems().map(worded) };
  vi.spyOn(parts.get(serverWatchPart).roster, "list").mockReturnValue([server, server] as never);
  expect(await shown()).toEqual([
    expect.stringMatching(/^the token t1 of ephemeral nodes expires/),
    expect.stringMatching(/^1 ephemeral node \(p9\) cannot join again/),
  ]);
});

test("the tenant sees its failover targets, its peers without a gateway, and its public addresses", async () => {
  const { parts, registry, shown, down, register } = await open();
  vi.spyOn(parts.get(federationPart), "skippedTargets").mockReturnValue(["secret: x", "physics-web: dc9"]);
  const peers = [
    { name: "physics-ann", network: "physics", via: "h2" },
    { name: "physics-bob", network: "physics", via: "h1" },
    { name: "secret", network: "default", via: "h2" },
  ];
  vi.spyOn(await parts.get(peersPart)(), "specs").mockResolvedValue(peers as never);
  down.add("h2");
  await register("h1", { Meta: { "heddle-virtual": "true", "heddle-virtual-advertise": "true" } });
  const owner = serviceOwner("physics-web");
  const book = parts.get(publicAddressesPart);
  vi.spyOn(book, "refusals", "get").mockReturnValue(new Map([[owner, { summary: "secret" }]]));
  expect(await shown()).toEqual([
    "service physics-web is refused a public address",
    "the metadata heddle-failover names an unknown target (physics-web: dc9)",
    expect.stringMatching(/^the gateway of peer physics-ann is down/),
  ]);
  const failing = () =>
    [owner, serviceOwner("secret")].map((each) => ({
      address: parseIp("192.0.2.9"),
      owner: each,
      announcers: [],
    }));
  const scope = { name: "physics", createdAtMs: 0, seesNode: () => true, usesNode: () => true };
  expect(
    ownedProblems({ registry, book, watch: parts.get(serverWatchPart), failing }, [scope]).map(worded),
  ).toMatchObject([
    { tenant: "physics", summary: "service physics-web is refused a public address" },
    { tenant: "physics", summary: "the public address 192.0.2.9 of service physics-web is not announced" },
  ]);
});

test("a new part's problem reaches its owner, and the operator's status does not show the owner", async () => {
  const { parts, shown } = await open();
  const problem = {
    code: "peers-failing",
    facts: { kind: "all", summary: "secret", fix: "secret" },
  } as const;
  const owned = { ...problem, tenant: "physics", entry: "physics-ann" };
  parts.hooks.push({ tenantProblems: () => [owned, problem] });
  expect(await shown()).toEqual(["peer physics-ann cannot connect"]);
  expect(statusRow("peers", [owned]).problems).toEqual([
    { code: "peers-failing", summary: "no peer can connect: secret", fix: "secret" },
  ]);
});

test("whatever the others have or report, a tenant's view stays the same, and has none of their names or addresses", async () => {
  const { parts, reports, down, register, of, physics } = await open();
  await register("h1", {}, "warning");
  const sinceMs = Date.now() + 1;
  const foreign = fc.constantFrom("genomics-web", "genomics", "10.61.0.5", "g1", "secret", "10.9.0.5");
  const code = fc.constantFrom(...problemCodes());
  const found = (tenant: fc.Arbitrary<string | undefined>, text: fc.Arbitrary<string>) =>
    fc.array(
      fc.record(
        { tenant, code, summary: text, fix: text, entry: text },
        { requiredKeys: ["tenant", "summary", "fix"] },
      ),
      { maxLength: 30 },
    ) as fc.Arbitrary<OwnedProblem[]>;
  const own = found(fc.constant("physics"), fc.constantFrom("physics-web", "10.60.0.5"));
  const ofOthers = found(fc.constantFrom("genomics", undefined), foreign);
  const ofTenant = found(fc.constant("physics"), foreign);
  const rows = fc.array(fc.tuple(code, foreign).map(([each, text]) => row(each, text)));
  let ofServer: readonly OwnedProblem[] = [];
  parts.hooks.push({ tenantProblems: () => ofServer });
  const inputs = fc.record({ own, ofOthers, forged: ofTenant, rows, ofH1: rows, isDown: fc.boolean() });
  await fc.assert(
    fc.asyncProperty(inputs, async ({ own, ofOthers, forged, rows, ofH1, isDown }) => {
      const withoutWords = ofH1.map(({ code }) => row(code, ""));
      const lostNames = [{ name: "physics-db", sinceMs }];
      reports.clear();
      down.clear();
      reports.set("h1", { ...sharesOf(own), lostNames, status: { rows: withoutWords } });
      ofServer = own;
      const alone = await of(physics, "physics");

      // A finder errs: it gives the tenant a problem that tells of another's service or machine.
      const mistaken = forged.map((each, at) => ({
        ...each,
        mentions: [at % 2 ? { node: "g1" } : { service: "genomics-web" }],
      }));
      // The words beside an entry are the operator's.
      const worded = own.map((each) =>
        each.entry === undefined ? each : { ...each, summary: "secret", fix: "secret" },
      );
      ofServer = [...ofOthers, ...mistaken, ...worded];
      const lost = [...lostNames, { name: "genomics-db", sinceMs }];
      const { paths } = losing("h1", "h3", "g1").status;
      reports.set("h1", {
        ...sharesOf([...ofOthers, ...worded]),
        lostNames: lost,
        status: { rows: ofH1, paths: losing("h3", "g1").status.paths },
      });
      reports.set("h3", { ...sharesOf(ofOthers), status: { rows, paths } });
      const shortages = [{ network: "physics", pools: ["10.60.0.0/16"] }];
      const addresses = { "10.60.0.0/16": [1, 0] };
      reports.set("g1", {
        ...sharesOf(forged),
        lostNames: lost,
        addresses,
        status: { rows, paths, shortages },
      });
      if (isDown) down.add("h3").add("g1");
      const beside = await of(physics, "physics");

      expect(alone.length).toBeGreaterThan(1);
      expect(beside).toEqual(alone);
      expect(JSON.stringify(beside)).not.toMatch(/genomics|10\.61\.|10\.9\.|g1|h3|secret/);
    }),
  );
});

test("a restricted token learns only that problems are hidden", async () => {
  const { ask, root, register, reports, shown } = await open();
  await register("h1", {}, "critical");
  reports.set("h1", {
    ...sharesOf([{ tenant: "physics", summary: "physics-web", fix: "" }]),
    status: { rows: [row("ipam-fenced")] },
  });
  const restricted = async (Name: string, Rules: string) => {
    const Policies = [await ask(root, "PUT", "/v1/acl/policy", { Name, Rules })];
    const TemplatedPolicies = [{ TemplateName: "builtin/tenant", TemplateVariables: { Name: "physics" } }];
    return (await ask(root, "PUT", "/v1/acl/token", { TemplatedPolicies, Policies })).SecretID;
  };
  const hidden = "some problems are hidden from this token";
  const withoutService = await restricted("a", 'service "physics-web" { policy = "deny" }');
  expect(await shown(withoutService)).toEqual(["node h1: new containers get no address", hidden]);
  expect(await shown(await restricted("b", 'node "h1" { policy = "deny" }'))).toEqual([hidden]);
  expect(JSON.stringify(await ask(withoutService, "GET", "/v1/heddle/tenants"))).not.toContain("physics-web");
});

// The clock remembers these clients, so this test is the last one.
test("the tenant sees its limited containers and tokens, but not those that another machine makes up", async () => {
  const { physics, root, shown } = await open();
  const clients = ["10.60.0.5 on node h1", "10.60.0.6 on node g1", "10.61.0.6 on node p1", "10.9.0.1"];
  for (const client of [...clients, `token ${physics}`, `token ${root}`])
    noteLimited(clock, "writes")(client);
  expect(await shown()).toEqual([
    expect.stringMatching(/refused: 10\.60\.0\.5 \(writes\), token \w{8} \(writes\)$/),
  ]);
});
