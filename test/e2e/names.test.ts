/** Queries DNS with dig: on both hosts, inside a container and from outside the fabric. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { allApplied } from "../lab/barrier.ts";
import { Background } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { type Member, TestCluster } from "../lab/test-cluster.ts";

const router = "10.77.1.1";

let cluster: TestCluster;
let h1: Host;
let h2: Host;
let both: readonly Host[];
let first: Member;
let second: Member;
let upstream: Background;

beforeAll(async () => {
  const agent = ({ name, address }: Host) => [
    "--upstream",
    router,
    // An address that external clients can query.
    ...(name === "open" ? ["--dns", `${address}:8600`] : []),
  ];
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2, open: 1 }, agent });
  h1 = cluster.host("h1");
  h2 = cluster.host("h2");
  both = [h1, h2];
  upstream = new Background([
    "nsenter",
    `--net=${cluster.lab.path("core")}`,
    "dnsmasq",
    "--no-daemon",
    "--no-resolv",
    "--no-hosts",
    "--user=root",
    "--bind-interfaces",
    `--listen-address=${router}`,
    "--address=/example.test/198.51.100.7",
  ]);
  first = await cluster.attach(h1);
  second = await cluster.attach(h2);
  for (const [{ host, ipv4 }, tags] of [
    [first, ["blue"]],
    [second, ["green"]],
  ] as const)
    await cluster.registered(host, {
      ID: `web-${host.name}`,
      Name: "web",
      Address: ipv4,
      Port: 8080,
      Tags: tags,
    });
  await cluster.resolvesAfterBarrier("web.service.consul", [first.ipv4, second.ipv4], both);
});
afterAll(async () => {
  await upstream?.stop();
  await cluster?.dispose();
});

describe("on both hosts", () => {
  test.each([["+notcp"], ["+tcp"]])("web.service.consul has both instances (%s)", (transport) => {
    for (const host of both)
      expect(cluster.dig(host, "web.service.consul", transport)).toEqual(
        [first.ipv4, second.ipv4].toSorted(),
      );
  });

  test.each([["blue.web.service.consul"], ["web.service.dc1.consul"], ["_web._blue.service.consul"]])(
    "%s",
    (name) => {
      const type = name.startsWith("_") ? "SRV" : "A";
      for (const host of both) {
        const answers = cluster.dig(host, name, type);
        if (name === "web.service.dc1.consul") expect(answers).toHaveLength(2);
        else expect(answers).toHaveLength(1);
      }
    },
  );

  test("SRV names port and target, and the target's address is in the additional section", () => {
    for (const host of both) {
      const { stdout } = cluster.digWhole(host, "SRV", "_web._tcp.service.consul");
      const targets = [...stdout.matchAll(/IN\s+SRV\s+\d+ \d+ 8080 (\S+)/g)].map((match) => match[1] ?? "");
      expect(targets).toHaveLength(2);
      const [, additional = ""] = stdout.split(";; ADDITIONAL SECTION:");
      for (const target of targets)
        expect(additional).toMatch(
          new RegExp(`^${target.replaceAll(".", "\\.")}\\s+\\d+\\s+IN\\s+A\\s`, "m"),
        );
      expect(cluster.dig(host, targets[0] ?? "")).toHaveLength(1);
    }
  });

  test("nodes have names and reverse records", () => {
    for (const host of both) {
      expect(cluster.dig(host, "h2.node.consul")).toEqual([h2.address]);
      expect(cluster.dig(host, "-x", h1.address)).toEqual(["h1.node.dc1.consul."]);
      expect(cluster.dig(host, "-x", first.ipv4)).toEqual(["web.service.dc1.consul."]);
    }
  });

  test("a missing name is NXDOMAIN with SOA; a missing type is an empty answer with SOA", () => {
    for (const host of both) {
      const missing = cluster.digWhole(host, "nothing.service.consul").stdout;
      expect(missing).toContain("status: NXDOMAIN");
      expect(missing).toMatch(/^consul\.\s+\d+\s+IN\s+SOA\s/m);
      const empty = cluster.digWhole(host, "web.service.consul", "MX").stdout;
      expect(empty).toContain("status: NOERROR");
      expect(empty).toMatch(/^consul\.\s+\d+\s+IN\s+SOA\s/m);
    }
  });

  test("the case of the question is kept", () => {
    const { stdout } = cluster.digWhole(h2, "WeB.sErViCe.CoNsUl");
    expect(stdout.match(/^WeB\.sErViCe\.CoNsUl\.\s/gm)).toHaveLength(2);
  });
});

describe("many instances", () => {
  const count = 60;

  test("fill 512 bytes and set TC without EDNS, more with EDNS, and are complete over TCP", async () => {
    for (let i = 0; i < count; i++)
      await cluster.registered(h1, { ID: `many-${i}`, Name: "many", Address: `10.99.0.${i + 1}`, Port: 80 });
    const answered = (...options: readonly string[]) =>
      cluster.digWhole(h2, "many.service.consul", ...options).stdout;
    const countOf = (text: string) => [...text.matchAll(/IN\s+A\s+10\.99\./g)].length;
    await allApplied(h2);
    expect(countOf(answered("+tcp"))).toBe(count);

    const small = answered("+noedns", "+ignore", "+notcp");
    expect(small).toMatch(/;; flags:[^;]* tc[ ;]/);
    expect(Number(/MSG SIZE\s+rcvd: (\d+)/.exec(small)?.[1])).toBeLessThanOrEqual(512);
    expect(countOf(small)).toBeLessThan(count);
    const large = answered("+bufsize=4096", "+ignore", "+notcp");
    expect(large).toContain("udp: ");
    expect(countOf(large)).toBeGreaterThan(countOf(small));
    expect(countOf(answered("+noedns"))).toBe(count);
  });
});

describe("other names", () => {
  test("are forwarded for this host and for containers, and refused to external clients", () => {
    expect(cluster.dig(h1, "www.example.test")).toEqual(["198.51.100.7"]);
    const inside = first.container.run(["dig", "+short", "@169.254.1.1", "www.example.test"]);
    expect(inside.trim()).toBe("198.51.100.7");
    const outsider = cluster.lab.addHost("out", 2);
    const ask = (name: string) =>
      outsider.run(["dig", "+tries=1", "+time=2", `@${cluster.host("open").address}`, "-p", "8600", name]);
    expect(ask("www.example.test")).toContain("status: REFUSED");
    expect(ask("web.service.consul")).toContain(first.ipv4);
  });
});

describe("inside of a container", () => {
  test.each([["+notcp"], ["+tcp"]])("169.254.1.1 answers (%s)", (transport) => {
    for (const { container } of [first, second]) {
      const ask = ["dig", "+short", "+tries=1", "+time=2", transport, "@169.254.1.1", "web.service.consul"];
      expect(container.run(ask).trim().split("\n").toSorted()).toEqual([first.ipv4, second.ipv4].toSorted());
    }
  });
});

describe("a TTL check", () => {
  test("decides by pass and fail whether the instance is in DNS, and expires by itself", async () => {
    const register = (Check: object) =>
      cluster.registered(h1, { ID: "beat", Name: "beat", Address: "10.99.1.1", Port: 80, Check });
    await register({ TTL: "1h" });
    expect(cluster.dig(h2, "beat.service.consul")).toEqual([]);
    const report = async (verb: string) =>
      expect((await cluster.http(h1, "PUT", `/v1/agent/check/${verb}/service:beat`)).status).toBe(200);
    await report("pass");
    await cluster.resolves("beat.service.consul", ["10.99.1.1"], both);
    await report("fail");
    await cluster.resolves("beat.service.consul", [], both);
    await report("pass");
    await cluster.resolves("beat.service.consul", ["10.99.1.1"], both);
    await register({ TTL: "500ms", Status: "passing" });
    await cluster.resolves("beat.service.consul", [], both);
    expect((await cluster.http(h1, "GET", "/v1/agent/checks")).body).toContain("TTL expired");
  });
});

describe("a registration", () => {
  const rounds = 20;

  test("on one host is pushed to the other, where it replaces a negative answer", async () => {
    for (let i = 0; i < rounds; i++) {
      const name = `fresh-${i}.service.consul`;
      const address = `10.99.2.${i + 1}`;
      expect(cluster.digWhole(h2, name).stdout).toContain("status: NXDOMAIN");
      await cluster.registered(h1, { ID: `fresh-${i}`, Name: `fresh-${i}`, Address: address, Port: 80 });
      // Ends before any periodic repair: anti-entropy runs once per minute, and a view in use is never reopened.
      await cluster.resolves(name, [address], [h2], 30_000);
    }
  });
});
