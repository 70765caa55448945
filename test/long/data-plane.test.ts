/**
 * The features of the data plane together, in both address families: policies, service addresses and `heddle trace` on a
 * `bgp` and a `bridge` network. The router between the two hosts is their route reflector; h2 reaches it over a hop.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Trace } from "../../api/index.ts";
import { allApplied } from "../lab/barrier.ts";
import { BgpRouter } from "../lab/bgp-router.ts";
import { waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import type { Host } from "../lab/host.ts";
import { Sniffer } from "../lab/sniffer.ts";
import { difference, TestCluster } from "../lab/test-cluster.ts";

interface Member {
  readonly container: Container;
  readonly ipv4: string;
  readonly ipv6: string;
}

/** `db` and the near ones are on h2, the others on h1. The policy admits only `web` and `nearWeb`. */
type Members = Readonly<Record<"db" | "web" | "nearWeb" | "guest" | "nearGuest", Member>>;

const who = [process.execPath, new URL("../lab/who.ts", import.meta.url).pathname];
const pools = { bgp: ["10.96.0.0/16", "fd96::/64"], bridge: ["10.97.0.0/16", "fd97::/64"] };
const backends = ["bgp", "bridge"] as const;
const reflector = "10.77.1.1";
const port = 5432;

let cluster: TestCluster;
let router: BgpRouter;
let h1: Host;
let h2: Host;
const members = {} as Record<(typeof backends)[number], Members>;

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2 } });
  h1 = cluster.host("h1");
  h2 = cluster.host("h2");
  const client = ({ name, address }: Host) =>
    `protocol bgp ${name} {
      local ${reflector} as 64512; neighbor ${address} as 64512; rr client;
      connect delay time 1; connect retry time 1; error wait time 1, 1;
      ipv4 { import all; export where source = RTS_BGP; }; ipv6 { import all; export where source = RTS_BGP; };
    }`;
  const statements = ["protocol direct { ipv4; ipv6; }", client(h1), client(h2)];
  router = await BgpRouter.start(cluster.lab.router, { as: 64_512, statements });
  // Node names are not case-sensitive.
  const nodes = ["--node", "H1", "h2"];
  cluster.fabric.ask(
    h1,
    "bgp",
    "peer",
    "add",
    "reflector",
    "--address",
    reflector,
    "--as",
    "64512",
    ...nodes,
  );
  for (const name of backends) {
    cluster.fabric.ask(h1, "network", "create", name, "--pool", ...pools[name], "--backend", name);
    applyPolicy(name, "db", { ingress: [{ from: [app("web")] }] });
    const db = await attach(h2, name, "app=db");
    const web = await attach(h1, name, "app=web");
    const nearWeb = await attach(h2, name, "app=web");
    const guest = await attach(h1, name, "app=guest");
    const nearGuest = await attach(h2, name, "app=guest");
    members[name] = { db, web, nearWeb, guest, nearGuest };
    db.container.start([...who, "serve", "db", `${port}`]);
    await cluster.registered(h2, {
      Name: name,
      Address: db.ipv4,
      Port: port,
      Meta: { "heddle-virtual": "true", "heddle-virtual-ports": "80" },
      Check: { CheckID: name, TTL: "24h", Status: "passing" },
    });
  }
});
afterAll(async () => {
  // BIRD outlives the agents.
  for (const host of cluster?.hosts ?? []) await purge(host);
  await cluster?.dispose();
});

function app(name: string) {
  return { podSelector: { matchLabels: { app: name } } };
}

function applyPolicy(namespace: string, name: string, rules: object): void {
  cluster.fabric.applyPolicy(name, { ...app(name), ...rules }, namespace);
}

async function attach(host: Host, network: string, args: string): Promise<Member> {
  const container = cluster.container(host);
  const { ips = [] } = await cluster
    .cniWith(host, { type: "heddle", network })
    .add({ ...container.attachment, args });
  const [ipv4 = "", ipv6 = ""] = ips.map(({ address }) => address.split("/")[0]);
  return { container, ipv4, ipv6 };
}

function purge(host: Host) {
  return host.runAsync(host.heddle("down", "--purge", "--yes", "--data-dir", host.dataDir));
}

async function pings({ container }: Member, ...target: readonly string[]): Promise<boolean> {
  return (await container.runAsync(["ping", "-c1", "-W1", ...target])).status === 0;
}

async function reaches(from: Member, ...target: readonly string[]): Promise<void> {
  await waitFor(`a ping from ${from.ipv4} to ${target.join(" ")}`, () => pings(from, ...target));
}

/** Returns the server's name and the client address that it saw; empty without an answer. */
async function connect({ container }: Member, address: string): Promise<string> {
  return (await container.runAsync(["curl", "-s", "--connect-timeout", "1", `telnet://${address}:80`]))
    .stdout;
}

function linkLocalOf({ container }: Member): string {
  return `${/fe80::[\da-f:]+/.exec(container.run(["ip", "address", "show", "eth0"]))?.[0]}%eth0`;
}

/** Waits for a trace whose first broken hop, as `NODE HOP: TEXT`, matches; returns all hops in that form. */
function traced(from: Member, to: string, verdict = /^works$/): Promise<string> {
  const show = ({ node, hop, text }: Trace["hops"][number]) => `${node} ${hop}: ${text}`;
  return waitFor(`a trace to ${to}`, async () => {
    const { hops, broken } = JSON.parse(
      (await h1.runAsync(h1.heddle("trace", from.ipv4, to, "--json"))).stdout,
    ) as Trace;
    const all = hops.map(show).join("\n");
    expect(broken ? show(broken) : "works", all).toMatch(verdict);
    return all;
  });
}

describe.each(backends)("a %s network", (name) => {
  const virtual = `${name}.virtual.consul`;

  test("admits the containers that a policy names, on both hosts, and leaves unselected ones open", async () => {
    const { db, web, nearWeb, guest, nearGuest } = members[name];
    for (const family of ["ipv4", "ipv6"] as const) {
      for (const from of [web, nearWeb]) await reaches(from, db[family]);
      await reaches(guest, nearGuest[family]);
      await reaches(db, guest[family]);
    }
    const refused = [guest, nearGuest].flatMap((from) => [pings(from, db.ipv4), pings(from, db.ipv6)]);
    expect(await Promise.all(refused)).not.toContain(true);
  });

  test("applies the policy to the clients of a service address, and lets an instance reach itself", async () => {
    const { db, web, nearWeb, guest, nearGuest } = members[name];
    const address = await waitFor("the service address", () => cluster.dig(h1, virtual)[0]);
    const answerTo = (from: Member) =>
      waitFor(`an answer to ${from.ipv4}`, async () => (await connect(from, address)) || undefined);
    for (const from of [web, nearWeb]) expect(await answerTo(from)).toBe(`db ${from.ipv4}`);
    expect(await answerTo(db)).toMatch(/^db /);
    expect(await Promise.all([connect(guest, address), connect(nearGuest, address)])).toEqual(["", ""]);
  });

  test("is traced from a service address to the instance, on both nodes", async () => {
    const { db, web, guest } = members[name];
    const hops = await traced(web, virtual);
    expect(hops).toContain(`leads to service ${name}; following ${db.ipv4} port ${port}`);
    expect(hops).toContain(`h2 policy: ingress rule 1 of policy ${name}/db allows it`);
    const entry = {
      bgp: /^h\d route: .* learned by BGP$/gm,
      bridge: /^h\d fdb: 00:00:00:00:00:00 dev hdvx/gm,
    };
    expect(hops.match(entry[name])).toHaveLength(2);
    await Promise.all([traced(web, db.ipv6), traced(guest, virtual, /^h2 policy: no ingress rule/)]);
  });

  test("reaches a static address outside of all blocks", async () => {
    const { db, web } = members[name];
    const ranges = [1, 2, 3].map((third) => web.ipv4.replace(/\d+\.\d+$/, `${third}.`));
    const free = ranges.find((range) => ![db, web].some((member) => member.ipv4.startsWith(range)));
    const { ipv4 } = await attach(h2, name, `IP=${free}9`);
    expect(await traced(web, ipv4)).toContain("h1 path: to node h2");
  });
});

describe("a policy in a layer-2 network", () => {
  test("applies to broadcast, multicast and link-local packets, and ignores borrowed source addresses", async () => {
    const { db, web, guest, nearGuest } = members.bridge;
    const sniffer = await Sniffer.start(
      db.container.netns,
      "eth0",
      "icmp[0] = 8 or (icmp6 and ip6[40] = 128)",
    );
    const groups = [["-b", "10.97.255.255"], ["224.0.0.1"], ["ff02::1%eth0"], [linkLocalOf(db)]];
    await Promise.all([guest, nearGuest].flatMap((from) => groups.map((target) => pings(from, ...target))));
    nearGuest.container.run(["ip", "address", "add", web.ipv4, "dev", "lo"]);
    await pings(nearGuest, "-I", web.ipv4, db.ipv4);
    nearGuest.container.run(["ip", "address", "del", `${web.ipv4}/32`, "dev", "lo"]);
    await pings(web, "224.0.0.1");
    await sniffer.seen(`${web.ipv4} > 224.0.0.1`);
    expect(sniffer.lines.filter((line) => line.includes("echo request"))).toHaveLength(1);
    await sniffer.stop();
  });

  test("restricts egress, also from a link-local address", async () => {
    const { web, guest, nearWeb, nearGuest } = members.bridge;
    await reaches(guest, linkLocalOf(nearGuest));
    applyPolicy("bridge", "guest", { policyTypes: ["Egress"], egress: [{ to: [app("web")] }] });
    await allApplied(h1);
    expect(await pings(guest, nearGuest.ipv4)).toBe(false);
    for (const { ipv4, ipv6 } of [web, nearWeb]) for (const ip of [ipv4, ipv6]) await reaches(guest, ip);
    expect(await Promise.all([pings(guest, nearGuest.ipv6), pings(guest, linkLocalOf(nearGuest))])).toEqual([
      false,
      false,
    ]);
    cluster.fabric.ask(h1, "policy", "rm", "bridge/guest");
    await reaches(guest, nearGuest.ipv4);
  });

  test("closes its containers without br_netfilter, which status and trace name", async () => {
    const { db, web, guest, nearGuest } = members.bridge;
    h2.run(["sysctl", "-qw", "net.bridge.bridge-nf-call-iptables=0"]);
    expect(await Promise.all([guest, nearGuest].map((from) => pings(from, db.ipv4)))).toEqual([false, false]);
    await reaches(guest, nearGuest.ipv4);
    expect(h2.tryRun(h2.heddle("status")).stdout).toContain("modprobe br_netfilter");
    await traced(web, db.ipv4, /^h2 policy: br_netfilter is off/);
    h2.run(["sysctl", "-qw", "net.bridge.bridge-nf-call-iptables=1"]);
    await reaches(web, db.ipv4);
  });

  test("gets its bridge table back when another program deletes it, and leaves none behind", async () => {
    const hasTable = () => h2.run(["nft", "list", "tables"]).includes("bridge heddle_policy");
    h2.run(["nft", "delete table bridge heddle_policy"]);
    await waitFor("the table to return", hasTable);
    cluster.fabric.ask(h1, "policy", "rm", "bridge/db");
    await waitFor("the table to go", () => !hasTable());
    await reaches(members.bridge.guest, members.bridge.db.ipv4);
    applyPolicy("bridge", "db", { ingress: [{ from: [app("web")] }] });
    await waitFor("the table to return", hasTable);
  });
});

describe("trace names", () => {
  test("a port that a service lacks, and a service without a healthy instance", async () => {
    const { web } = members.bgp;
    await traced(web, "bgp.virtual.consul:81", /^h1 service: service bgp has no port 81/);
    await cluster.http(h2, "PUT", "/v1/agent/check/fail/bgp");
    await traced(web, "bgp.virtual.consul", /^h1 service: service bgp has no healthy instance/);
    await cluster.http(h2, "PUT", "/v1/agent/check/pass/bgp");
  });

  test("a lost BGP session on its node, and the missing route on the other", async () => {
    const { db, web } = members.bgp;
    router.ask("disable h2");
    await Promise.all([
      traced(web, db.ipv4, /^h1 route: no BGP peer announces/),
      traced(db, web.ipv4, /^h2 bgp: 0 of 1 sessions established/),
    ]);
    router.ask("enable h2");
    await reaches(web, db.ipv4);
  });
});

test("containers lose no packet over learned routes while BIRD is killed and recovers", async () => {
  const { db, web } = members.bgp;
  const ping = web.container.start(["ping", "-i", "0.01", db.ipv4]);
  const answered = () => [...ping.stdout.matchAll(/icmp_seq=(\d+) ttl/g)].map(([, number]) => Number(number));
  const birdc = (command: string) => h1.run(["birdc", "-s", join(h1.runDir, "bird.ctl"), command]);
  const pidOfBird = () => Number(readFileSync(join(h1.runDir, "bird.pid"), "utf8"));
  await waitFor("an answer", () => answered().length > 0);
  const pid = pidOfBird();
  process.kill(pid, "SIGKILL");
  await waitFor(
    "the recovery",
    () =>
      pidOfBird() !== pid &&
      !birdc("show status").includes("recovery") &&
      birdc("show protocols").includes("Established"),
  );
  const count = answered().length;
  await waitFor("more answers", () => answered().length > count + 50);
  await ping.killHard();
  expect(new Set(answered()).size).toBe(Math.max(...answered()));
});

test("down --purge leaves a host as it was with all of it in use, with a running and with a killed agent", async () => {
  await cluster.fabric.agent(h1).killHard();
  for (const host of [h2, h1]) {
    expect(await purge(host)).toMatchObject({ status: 0 });
    expect(difference(cluster.before.get(host) ?? [], host.snapshot())).toEqual([]);
    expect(host.run(["ss", "-Hltn", "sport = 179"])).toBe("");
  }
  await waitFor("the router to forget the blocks", () => !router.ask("show route").includes("10.96."));
});
