/**
 * This build beside the earlier releases, under continuous traffic: upgrades in each order, the rollback of
 * docs/operations/upgrade.md with the way back from each newer feature, and features that some host lacks.
 * The agents of the suite run the fast path wherever the kernel has it.
 */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, onTestFailed, test } from "vitest";
import { anonymousTokenId } from "../../registry/index.ts";
import { waitFor } from "../lab/command.ts";
import { commandPoll } from "../lab/heddle.ts";
import { askApi, componentsOf } from "../lab/local-api.ts";
import { current, type HostName, MixedFabric, type Release, type Workload } from "../lab/mixed-fabric.ts";
import { PingStream } from "../lab/ping-stream.ts";
import { type EarlierRelease, earlierRelease, previous } from "../lab/releases.ts";
import { letEverybodyReadNames } from "../lab/twin-tenants.ts";

const first = earlierRelease("0.1.0");
const second = earlierRelease("0.2.0");
const backendsOfFirst = ["auto", "direct", "vxlan"];
const allBackends = [...backendsOfFirst, "bgp", "bridge", "wireguard"];

let fabric: MixedFabric;
/** Streams that must lose nothing, and streams that a policy closes. */
let open: PingStream[] = [];
let closed: PingStream[] = [];

afterEach(async () => {
  open = [];
  closed = [];
  await fabric.dispose();
});

/** Starts a fabric with one network per backend or "encrypted", named after it, and a stream per network and family. */
async function start(
  release: Release,
  backends: readonly string[],
  options: { ipv4Only?: true; store?: "etcd"; isPublic?: true; hasAcls?: true } = {},
) {
  fabric = new MixedFabric(release, options.store);
  onTestFailed(() => void process.stderr.write(fabric.logs()));
  if (options.isPublic) fabric.makePublic();
  await fabric.startServers(...(options.hasAcls ? ["--acl", "deny"] : []));
  if (options.hasAcls) letEverybodyUseCatalog();
  for (const [i, backend] of backends.entries()) {
    const pools = [`10.${90 + i}.0.0/16`, ...(options.ipv4Only ? [] : [`fd9${i}::/64`])];
    const kind = backend === "encrypted" ? ["--encrypt"] : ["--backend", backend];
    fabric.heddle("s1", "network", "create", backend, ...kind, "--pool", ...pools);
  }
  if (backends.includes("bgp")) fabric.heddle("s1", "bgp", "peer", "add", "mesh", "--mesh");
  fabric.heddle("s1", "kv", "put", "shop/colour", "green");
  await Promise.all(fabric.agents.map((name) => fabric.start(name)));
  for (const network of backends) {
    const from = await fabric.attach("h1", network);
    const to = await fabric.attach("h2", network);
    open.push(...(await streams(network, from, to)));
  }
}

function letEverybodyUseCatalog(): void {
  const rules = join(fabric.host("s1").dataDir, "rules.hcl");
  writeFileSync(
    rules,
    ["key", "node", "service"].map((kind) => `${kind}_prefix "" { policy = "write" }`).join("\n"),
  );
  fabric.heddle("s1", "acl", "policy", "create", "--name", "catalog", "--rules", `@${rules}`);
  fabric.heddle("s1", "acl", "token", "update", anonymousTokenId, "--policy", "catalog");
}

/** Streams begin when the path works, so that the time before is no loss. */
async function streams(name: string, from: Workload, to: Workload): Promise<PingStream[]> {
  await reaches(from, to);
  return to.addresses.map((address) => new PingStream(`${name} to ${address}`, from.container, address));
}

async function pings({ container }: Workload, address: string): Promise<boolean> {
  return (await container.runAsync(["ping", "-c1", "-W1", address])).status === 0;
}

async function reaches(from: Workload, to: Workload): Promise<void> {
  for (const address of to.addresses) await waitFor(`a reply from ${address}`, () => pings(from, address));
}

function policyFile(): string {
  const file = join(fabric.host("s1").dataDir, "policy.json");
  const ingress = [{ from: [{ podSelector: { matchLabels: { app: "web" } } }] }];
  const spec = { podSelector: { matchLabels: { app: "db" } }, ingress };
  const metadata = { name: "db", namespace: "vxlan" };
  writeFileSync(
    file,
    JSON.stringify({ apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec }),
  );
  return file;
}

/** Applies a policy that admits web to db, and returns a check that a new connection of web passes. */
async function addPolicy(): Promise<() => Promise<void>> {
  const db = await fabric.attach("h2", "vxlan", "app=db");
  const web = await fabric.attach("h1", "vxlan", "app=web");
  const other = await fabric.attach("h1", "vxlan", "app=other");
  await reaches(other, db);
  fabric.heddle("s1", "policy", "apply", policyFile());
  for (const address of db.addresses) {
    await waitFor("the policy to apply", async () => !(await pings(other, address)));
    closed.push(new PingStream(`other to ${address}`, other.container, address));
  }
  open.push(...(await streams("web", web, db)));
  return () => reaches(web, db);
}

/** Registers a service with an address on h2, and returns a check that h1 resolves and reaches it. */
async function addService(): Promise<() => Promise<void>> {
  const instance = await fabric.attach("h2", "auto");
  const client = await fabric.attach("h1", "auto");
  const { dataDir } = fabric.host("h2");
  writeFileSync(join(dataDir, "index.html"), "cart");
  instance.container.serveHttp(8080, dataDir);
  const meta = { "heddle-virtual": "true", "heddle-virtual-ports": "80" };
  const service = JSON.stringify({ Name: "cart", Address: instance.addresses[0], Port: 8080, Meta: meta });
  fabric.host("h2").run(["curl", "-sf", "-XPUT", "-d", service, "127.0.0.1:8500/v1/agent/service/register"]);
  const dig = ["dig", "+short", "@169.254.1.1", "cart.virtual.consul"];
  const address = await waitFor(
    "the service's address",
    () => /^[\d.]+$/m.exec(client.container.run(dig))?.[0],
  );
  const answers = async () => {
    await waitFor("the service", () => client.container.run(["curl", "-s", "-m2", address]) === "cart");
  };
  await answers();
  return answers;
}

async function expectUndisturbed(step: string): Promise<void> {
  // One poll for all streams, because each poll takes up to a quarter of a core.
  const goals = open.map((stream) => ({ stream, replies: stream.replies.length + 10 }));
  await waitFor(`replies after ${step}`, () => {
    const silent = goals.find(({ stream, replies }) => stream.replies.length < replies);
    if (silent) throw new Error(`${silent.stream.name} is silent`);
    return true;
  });
  const losses = open.filter(({ lost }) => lost > 0).map(({ name, lost }) => `${name} lost ${lost}`);
  const leaks = closed.filter(({ replies }) => replies.length > 0).map(({ name }) => `${name} passed`);
  expect([...losses, ...leaks], step).toEqual([]);
  expect(fabric.host("h2").run(["curl", "-sS", "127.0.0.1:8500/v1/kv/shop/colour?raw"]), step).toBe("green");
}

async function expectNewContainersTalk(network: string): Promise<void> {
  await reaches(await fabric.attach("h1", network), await fabric.attach("h2", network));
}

/** Waits until the row `releases` of the host's status has this state and text. */
async function reports(name: HostName, state: string, text: string): Promise<void> {
  const expected = { state, summary: expect.stringContaining(text) };
  await expect.poll(() => fabric.component(name, "releases"), { interval: 250 }).toMatchObject(expected);
}

function versions(): Readonly<Record<string, string | undefined>> {
  const nodes = askApi<{ name: string; version?: string }[]>(fabric.host("s1"), "nodes");
  return Object.fromEntries(nodes.map(({ name, version }) => [name, version]));
}

/**
 * Upgrades all hosts, and turns on the features of the next release. If it has any, the rollback must be refused with steps
 * after which it is accepted, first on one node and then on all hosts.
 */
async function upgradeAndRollBack(
  release: EarlierRelease,
  order: string,
  checks: readonly ((step: string) => Promise<void>)[] = [],
) {
  const step = async (name: HostName, to: Release, ...options: readonly string[]) => {
    await fabric.install(name, to, ...options);
    for (const check of checks) await check(`${name} ${to === current ? "up" : "back"}`);
    await expectUndisturbed(`${name} to ${to.version}`);
  };
  for (const name of order.split(" ") as HostName[]) await step(name, current);
  await expect.poll(versions).toEqual({ h1: current.version, h2: current.version });
  await reports("h1", "ok", current.version);
  await expectNewContainersTalk("auto");
  for (const name of [...fabric.agents, ...fabric.servers])
    await step(name, release, "--rollback", release.version);
  await expectNewContainersTalk("auto");
  expect(await fabric.purge("h2", release)).toEqual([]);
}

/** Upgrades only h2, rolls it back and purges it. */
async function thereAndBack(earlier: Release, check: (isBack: boolean) => Promise<void>): Promise<void> {
  for (const release of [current, earlier]) {
    const isBack = release === earlier;
    await fabric.install("h2", release, ...(isBack ? ["--rollback", earlier.version] : []));
    await check(isBack);
    await expectUndisturbed(`h2 to ${release.version}`);
  }
  expect(await fabric.purge("h2", earlier)).toEqual([]);
}

describe("an upgrade and its rollback lose no packet", () => {
  test("from 0.5.0 with a policy and a service address, and its address on loopback goes and comes back", async () => {
    const earlier = earlierRelease("0.5.0");
    await start(earlier, ["auto", "vxlan"]);
    const loopback = async () => {
      const hasAddress = () => fabric.host("h1").run(["ip", "address", "show", "lo"]).includes("169.254.1.1");
      await expect.poll(() => hasAddress() === (versions()["h1"] === earlier.version)).toBe(true);
    };
    await upgradeAndRollBack(earlier, "s1 h1 h2", [await addPolicy(), await addService(), loopback]);
  });

  test("from 0.4.0 with an encrypted network, whose policy rules have other priorities", async () => {
    const earlier = earlierRelease("0.4.0");
    await start(earlier, ["auto", "vxlan", "encrypted"]);
    const rules = async () => {
      const isEarlier = versions()["h2"] === earlier.version;
      await expect
        .poll(() => fabric.host("h2").run(["ip", "rule"]))
        .toContain(`${isEarlier ? 7271 : 7270}:\tfrom 10.92.0.0/16 lookup 7372`);
    };
    await upgradeAndRollBack(earlier, "s1 h1 h2", [rules]);
  });

  test("from 0.3.0 with two servers and a public address of a service, and the status of the fabric raises no alarm", async () => {
    const earlier = earlierRelease("0.3.0");
    await start(earlier, ["auto"], { ipv4Only: true, store: "etcd" });
    fabric.newServerOptions = ["--public-range", "10.77.1.200/30"];
    const shows = (name: HostName, expected: object) =>
      expect
        .poll(() => JSON.parse(fabric.tryHeddle(name, "status", "--fabric", "--json").stdout), {
          ...commandPoll,
          timeout: 30_000,
        })
        .toMatchObject({ problems: [], ...expected });
    const well = { state: "ok", servers: [{ state: "present" }, { state: "present" }] };
    const unobserved = { state: "unobserved" };
    const status = async (step: string) => {
      if (step === "h1 up") await shows("h1", { state: "unknown" });
      if (step === "s1 up") await shows("s1", { ...well, nodes: [{ version: current.version }, unobserved] });
      if (step === "s2 up") await shows("h1", { ...well, nodes: [{ state: "ok" }, unobserved] });
      if (step === "s1 back") await shows("s2", { ...well, nodes: [unobserved, unobserved] });
    };
    await upgradeAndRollBack(earlier, "h1 s1 s2 h2", [status]);
  });

  test("from 0.1.0 without any tunnel, on one node", async () => {
    await start(first, ["auto"], { ipv4Only: true });
    await thereAndBack(first, () => expectNewContainersTalk("auto"));
  });

  test("from 0.1.0 with its backends, and the server between the agents", async () => {
    await start(first, backendsOfFirst);
    await upgradeAndRollBack(first, "h1 s1 h2");
  });

  test("from 0.6.0", async () => {
    const earlier = earlierRelease("0.6.0");
    await start(earlier, ["auto"]);
    await upgradeAndRollBack(earlier, "s1 h1 h2");
  });

  // Only the changes from and to 0.2.0 restart BIRD.
  test("from 0.2.0 with all backends, a policy and a service address", async () => {
    await start(second, allBackends);
    await upgradeAndRollBack(second, "s1 h1 h2", [await addPolicy(), await addService()]);
  });

  test("from the previous release with all backends, a policy, a service address and the fence", async () => {
    await start(previous, allBackends, { hasAcls: true });
    const fence = async () => {
      const hasFence = () => fabric.host("h2").run(["nft", "list", "ruleset"]).includes("set node_lease");
      await expect.poll(hasFence).toBe(true);
    };
    await upgradeAndRollBack(previous, "s1 h1 h2", [await addPolicy(), await addService(), fence]);
  });
});

describe("a feature that a host lacks", () => {
  const refusal = (...args: readonly string[]) => {
    const { status, stderr } = fabric.tryHeddle("h1", ...args);
    return status === 0 ? "accepted" : stderr;
  };
  const create = (...options: readonly string[]) =>
    refusal("network", "create", "next", "--pool", "10.80.0.0/16", ...options);

  test("gives a node that joins later no address, is refused with the host's name, and is accepted after its upgrade", async () => {
    fabric = new MixedFabric(first);
    onTestFailed(() => void process.stderr.write(fabric.logs()));
    await fabric.startServers();
    for (const [i, backend] of ["auto", "vxlan"].entries())
      fabric.heddle("s1", "network", "create", backend, "--backend", backend, "--pool", `10.9${i}.0.0/16`);
    await fabric.install("s1", current);
    fabric.heddle("s1", "network", "create", "secret", "--encrypt", "--pool", "10.81.0.0/16");
    await fabric.start("h1", { release: current });
    await fabric.start("h2");
    await reports("h1", "degraded", "node h2 (0.1.0) lacks WireGuard");
    await expect(fabric.attach("h2", "secret")).rejects.toThrow("lacks WireGuard");
    fabric.heddle("s1", "network", "rm", "secret", "--force");

    await expectNewContainersTalk("auto");
    expect(versions()).toEqual({ h1: current.version, h2: "0.1.0" });
    expect(fabric.heddle("h1", "node", "ls")).toMatch(/^h2 .* 0\.1\.0/m);
    expect(create("--backend", "bridge")).toContain("node h2 (0.1.0) lacks the backend bridge");
    expect(create("--encrypt")).toContain("node h2 (0.1.0) lacks WireGuard");
    expect(create("--backend", "bgp")).toContain("node h2 (0.1.0) lacks BGP");
    expect(refusal("bgp", "peer", "add", "mesh", "--mesh")).toContain("node h2 (0.1.0) lacks BGP");
    expect(refusal("policy", "apply", policyFile())).toContain("node h2 (0.1.0) lacks network policies");
    await reports("h1", "ok", "0.1.0");

    await fabric.install("h2", second);
    expect(refusal("policy", "apply", policyFile())).toBe("accepted");
    const label = ["network", "update", "auto", "--label", "stage=dev"];
    expect(create("--label", "stage=dev")).toContain("node h2 (0.2.0) lacks network labels");
    expect(refusal(...label)).toContain("node h2 (0.2.0) lacks network labels");
    for (const said of [create("--separate"), refusal("network", "update", "auto", "--separate")])
      expect(said).toContain("node h2 (0.2.0) lacks separate networks");

    await fabric.install("h2", current);
    expect(refusal(...label)).toBe("accepted");
    await expect(fabric.down("h2", "--rollback", "0.2.0")).rejects.toThrow("lacks network labels");
    await fabric.install("h2", second, "--rollback", "0.2.0", "--force");
    for (const name of ["s1", "h1"] as const)
      await reports(name, "degraded", "h2 (0.2.0) lacks network labels");
  });

  test("stays in effect while the server lacks it and agents restart, and a forced rollback leaves no link, route or BIRD", async () => {
    await start(current, allBackends);
    const checks = [await addPolicy(), await addService()];
    for (const [name, release] of [
      ["s1", first],
      ["h2", current],
      ["h1", current],
    ] as const) {
      await fabric.install(name, release);
      for (const check of checks) await check();
      await expectUndisturbed(`${name} to ${release.version}`);
      await reports("h2", "degraded", "(0.1.0) lacks network policies and BGP");
    }
    await fabric.install("s1", current);
    await reports("h2", "ok", current.version);
    await expectUndisturbed("the server's upgrade");
    fabric.heddle("s1", "policy", "rm", "vxlan/db");
    for (const stream of closed) await stream.flows();

    await fabric.down("h2", "--rollback", "0.1.0", "--force");
    expect(await fabric.purge("h2", first)).toEqual([]);
    expect(existsSync(join(fabric.host("h2").runDir, "bird.pid"))).toBe(false);
  });

  test("closes no container after a forced rollback, and the status names the node", async () => {
    await start(current, backendsOfFirst);
    await addPolicy();
    await addService();
    await expect(fabric.down("h2", "--rollback", "0.1.0")).rejects.toThrow("lacks network policies");
    await expectUndisturbed("the refused rollback");
    await fabric.install("h2", first, "--rollback", "0.1.0", "--force");
    for (const name of ["s1", "h1"] as const)
      await reports(name, "degraded", "h2 (0.1.0) lacks network policies");
    await expectNewContainersTalk("vxlan");
    expect(await fabric.purge("h2", first)).toEqual([]);
  });

  test("suspends a tenant's network on a node of 0.8.0, with and without a server, until its upgrade", async () => {
    fabric = new MixedFabric(current);
    await fabric.startServers("--acl", "deny");
    letEverybodyReadNames(
      fabric.host("s1"),
      JSON.parse(fabric.heddle("s1", "acl", "bootstrap", "--json")).SecretID,
    );
    fabric.heddle("s1", "tenant", "add", "physics");
    fabric.heddle("s1", "network", "create", "office", "--pool", "10.80.0.0/16");
    await Promise.all(fabric.agents.map((name) => fabric.start(name)));
    const far = await fabric.attach("h1", "physics");
    const own = await fabric.attach("h2", "physics");
    const near = await fabric.attach("h2", "physics");
    const desks = [await fabric.attach("h1", "office"), await fabric.attach("h2", "office")] as const;
    open.push(...(await streams("office", ...desks)));
    const paths = [
      ...own.addresses.flatMap((address) => [[far, address] as const, [near, address] as const]),
      ...far.addresses.map((address) => [own, address] as const),
    ];
    const denied = [
      [desks[1], far.addresses[0] ?? ""] as const,
      ...(["h2", "s1"] as const).map((name) => [own, fabric.host(name).address] as const),
    ];
    const passing = async (all: readonly (readonly [Workload, string])[]) =>
      (await Promise.all(all.map(async ([from, to]) => ((await pings(from, to)) ? to : [])))).flat();
    const expectSuspended = async () => {
      await expect.poll(() => passing([...paths, ...denied])).toEqual([]);
      await expect(fabric.attach("h2", "physics")).rejects.toThrow('network "physics": no such network');
    };
    await expect.poll(() => passing(paths)).toHaveLength(paths.length);
    await expect(fabric.down("h2", "--rollback", "0.8.0")).rejects.toThrow("lacks tenants");

    // A plain downgrade, at first without a server.
    await fabric.down("s1");
    await fabric.installAlone("h2", earlierRelease("0.8.0"));
    await expectSuspended();
    await fabric.start("s1");
    await reports("h1", "degraded", "node h2 (0.8.0) lacks tenants");
    await expectSuspended();
    expect(fabric.tryHeddle("s1", "tenant", "add", "genomics").stderr).toContain("h2 (0.8.0) lacks tenants");
    await expectNewContainersTalk("office");
    const problems = () => JSON.parse(fabric.tryHeddle("s1", "status", "--fabric", "--json").stdout).problems;
    await expect.poll(problems, { interval: 1000 }).toMatchObject([{ code: "release-lacks-feature" }]);

    await fabric.install("h2", current);
    await expect.poll(() => passing(paths)).toHaveLength(paths.length);
    const added = await fabric.attach("h2", "physics");
    await reaches(far, added);
    const addresses = [far, own, near, added].flatMap((each) => each.addresses);
    expect(new Set(addresses).size).toBe(addresses.length);
    await Promise.all(open.map((stream) => stream.flows()));
    expect(open.map(({ lost }) => lost)).toEqual([0]);
  });
});

test("a host name as the address of a node is refused until the last agent of 0.9.0 is upgraded", async () => {
  fabric = new MixedFabric(previous);
  await fabric.startServers();
  await fabric.start("h1");
  await fabric.install("s1", current);
  const body = JSON.stringify({ Node: "rds", Address: "db.example.org" });
  const register = () =>
    fabric.host("h1").run(["curl", "-s", "-XPUT", "-d", body, "127.0.0.1:8500/v1/catalog/register"]);
  await expect.poll(register, commandPoll).toMatch(/h1.* lacks host names as addresses of nodes/);
  await fabric.install("h1", current);
  await expect.poll(register, commandPoll).toBe("true");
});

test("no restricted token of a tenant is stronger at an agent or a server of 0.9.0", async () => {
  fabric = new MixedFabric(previous);
  onTestFailed(() => void process.stderr.write(fabric.logs()));
  await fabric.startServers("--acl", "deny");
  const operator = (line: string) => JSON.parse(fabric.heddle("s1", ...line.split(" "), "--json"));
  operator("acl bootstrap");
  const { secret: full } = operator("tenant add physics --pool 10.60.0.0/16").token;
  const withPolicy = (name: string, rules: string) => {
    fabric.heddle("s1", "acl", "policy", "create", "--name", name, "--rules", rules);
    return operator(`acl token create --templated-policy builtin/tenant:physics --policy ${name}`);
  };
  const narrowed = withPolicy(
    "reader",
    'key_prefix "physics/" { policy = "read" } service_prefix "physics-" { policy = "read" }',
  );
  const sharing = withPolicy(
    "sharing",
    'key_prefix "" { policy = "read" } agent_prefix "" { policy = "read" }',
  );
  await fabric.start("h1");
  await fabric.install("s1", current);
  await fabric.start("h2", { release: current });
  const send = (name: HostName, token: string, method: string, path: string, body: object) => {
    const options = ["-sf", "-X", method, "-H", `X-Consul-Token: ${token}`, "-d", JSON.stringify(body)];
    return fabric.host(name).tryRun(["curl", ...options, `127.0.0.1:8500/v1/${path}`]);
  };
  const create = (body: object) =>
    JSON.parse(send("h1", full, "POST", "heddle/tenant-tokens", body).stdout).secret;
  const child = create({});
  const reader = create({ readOnly: true });
  const writes = (name: HostName, token: string) =>
    [
      send(name, token, "PUT", "kv/physics/a", {}),
      send(name, token, "PUT", "agent/service/register", { Name: "physics-db", Address: "10.60.0.5" }),
    ].filter(({ status }) => status === 0).length;
  const tokens = [full, sharing.SecretID, child, reader, narrowed.SecretID];
  const expectWrites = (name: HostName, expected: readonly number[]) =>
    expect.poll(() => tokens.map((token) => writes(name, token)), { timeout: 30_000 }).toEqual(expected);
  for (const name of fabric.agents) await expectWrites(name, [2, 2, 2, 0, 0]);

  expect(fabric.component("s1", "tenants")?.summary).toContain("policy sharing grants more");
  fabric.heddle(
    "s1",
    "acl",
    "policy",
    "create",
    "--name",
    "keys",
    "--rules",
    'key_prefix "" { policy = "read" }',
  );
  operator(`acl token update ${sharing.AccessorID} --policy keys`);
  expect(fabric.component("s1", "tenants")?.state).toBe("ok");

  await expect(fabric.down("s1", "--rollback", "0.9.0")).rejects.toThrow(
    `heddle acl token rm ${narrowed.AccessorID}`,
  );
  operator(`acl token rm ${narrowed.AccessorID}`);
  await fabric.install("s1", previous, "--rollback", "0.9.0");
  for (const name of fabric.agents) await expectWrites(name, [2, 2, 0, 0, 0]);
  expect(
    componentsOf(fabric.host("s1"))
      .map(({ summary }) => summary)
      .join(),
  ).not.toContain("damaged");
  await fabric.install("s1", current);
  await expectWrites("h1", [2, 2, 2, 0, 0]);
});
