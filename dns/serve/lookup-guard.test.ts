/** The guard of lookups between a real listener and a simulated upstream server, both on loopback. */
import { execFile, execFileSync } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { MemoryCatalog } from "../../test/fakes/memory-catalog.ts";
import { testDirectory } from "../../test/fixtures/directory.ts";
import { upstream } from "../../test/fixtures/forwarder.ts";
import { answers, aRecord } from "../../test/fixtures/name-server.ts";
import { type DnsServerOptions, dnsServer, queryDns } from "../index.ts";
import { type DnsRecord, emptyMessage } from "../wire/message.ts";
import { rcodes } from "../wire/numbers.ts";
import { type LookupGuard, readAnswer } from "./lookup-guard.ts";

const loopback = parseIp("127.0.0.1");

/** Allows the names below `allowed.example`. */
async function start(more: Partial<DnsServerOptions> = {}) {
  const outside = await upstream((query) => ({
    ...answers("192.0.2.1")(query),
    additionals: [aRecord("target.example", "192.0.2.2")],
  }));
  const learned: string[] = [];
  const gate = { opened: Promise.resolve() };
  const judge: LookupGuard["judge"] = async (_client, name) => {
    if (name === "audited.example") return "audited";
    return name.endsWith(".allowed.example") ? "allowed" : "refused";
  };
  const guard: LookupGuard = {
    judge,
    async begin(client, name) {
      if ((await judge(client, name)) === "refused") return undefined;
      return ({ addresses }) => {
        learned.push(`${name} ${addresses.map(({ ip }) => ip)}`);
        return gate.opened;
      };
    },
  };
  const catalog = new MemoryCatalog();
  const listen = [{ address: loopback, port: 0 }];
  const server = dnsServer({ listen, catalog, udp: "main", forward: { servers: [outside], guard }, ...more });
  const [endpoint] = await server.start();
  onTestFinished(() => server.stop());
  const ask = (name: string, tcp = false) =>
    queryDns({ server: loopback, port: endpoint?.port ?? 0, name, type: "A", tcp });
  const forwarded = () =>
    outside.seen.map(({ questions }) => questions[0]?.name).filter((name) => name?.endsWith(".example"));
  return { server, guard, catalog, learned, gate, ask, forwarded };
}

test.each([false, true])(
  "a reply waits until the guard has its addresses, also from the cache (TCP: %s)",
  async (tcp) => {
    const { learned, gate, ask, forwarded } = await start();
    await ask("api.allowed.example", tcp);
    const { promise, resolve } = Promise.withResolvers<void>();
    gate.opened = promise;
    const held = ask("API.allowed.example", tcp).then(() => "held");
    await expect.poll(() => learned).toEqual(Array(2).fill("api.allowed.example 192.0.2.1"));
    expect(await Promise.race([held, ask("none.service.consul", tcp).then(() => "later")])).toBe("later");
    resolve();
    await held;
    expect(forwarded()).toEqual(["api.allowed.example"]);
  },
);

test("a query over TLS passes the guard too", async () => {
  const certFile = join(testDirectory(), "cert.pem");
  const keyFile = `${certFile}.key`;
  const key = "req -x509 -newkey ed25519 -nodes -subj /CN=dns.example".split(" ");
  execFileSync("openssl", [...key, "-keyout", keyFile, "-out", certFile], { stdio: "ignore" });
  const { server, learned } = await start({ tls: { certFile, keyFile, port: 0 } });
  const where = ["+tls", `@${loopback}`, "-p", `${server.tlsEndpoints()[0]?.port}`];
  const { stdout } = await promisify(execFile)("kdig", [...where, "api.allowed.example", "secret.example"]);
  expect(stdout).toMatch(/NOERROR.*NXDOMAIN/s);
  expect(learned).toEqual(["api.allowed.example 192.0.2.1"]);
});

test("a refused name gets NXDOMAIN and is not forwarded, also as the host of a service", async () => {
  const { catalog, learned, ask, forwarded } = await start();
  const instance = {
    node: "n1",
    nodeUp: true,
    nodeAddresses: [loopback],
    port: 1,
    tags: [],
    status: "passing",
  } as const;
  catalog.setService("hidden", [{ ...instance, address: "secret.example" }]);
  catalog.setService("db", [{ ...instance, address: "db.allowed.example" }]);
  expect((await ask("secret.example")).rcode).toBe(rcodes.NXDOMAIN);
  expect((await ask("hidden.service.consul")).answers.map(({ data }) => data.kind)).toEqual(["CNAME"]);
  expect((await ask("db.service.consul")).answers.map(({ data }) => data.kind)).toEqual(["CNAME", "A"]);
  expect(forwarded()).toEqual(["db.allowed.example"]);
  expect(learned).toEqual(["db.allowed.example 192.0.2.1"]);
});

test("explain() follows the guard's decision, and admits nothing", async () => {
  const { server, learned } = await start();
  const explain = (name: string) =>
    server.explain({ name, type: 1, client: loopback, transport: "udp", ednsBytes: 0 });
  expect((await explain("api.allowed.example")).reply.outcome).toBe("answer");
  expect((await explain("audited.example")).reply.meaning).toMatch(
    /^the name exists.*audit mode would refuse/,
  );
  expect(await explain("secret.example")).toMatchObject({
    reply: { meaning: expect.stringContaining("a network policy limits") },
    ttl: { seconds: 0, reason: expect.stringContaining("no record") },
  });
  expect(learned).toEqual([]);
});

test("readAnswer() follows only the CNAME chain of the asked name", () => {
  const alias = (name: string, target: string): DnsRecord => ({
    name,
    class: 1,
    ttlSeconds: 5,
    data: { kind: "CNAME", target },
  });
  const message = {
    ...emptyMessage,
    answers: [
      aRecord("Edge.example", "192.0.2.1", 7),
      alias("hop.example", "EDGE.example"),
      alias("www.example", "hop.example"),
      aRecord("unrelated.example", "192.0.2.2"),
      { ...aRecord("edge.example", "192.0.2.3"), class: 3 },
      alias("loop.example", "loop.example"),
    ],
    additionals: [aRecord("edge.example", "192.0.2.4")],
  };
  expect(readAnswer(message, "WWW.example")).toEqual({
    outcome: "exists",
    aliases: ["hop.example", "edge.example"].map((name) => ({ name, ttlSeconds: 5 })),
    addresses: [{ ip: "192.0.2.1", ttlSeconds: 7 }],
  });
  expect(readAnswer(message, "loop.example").addresses).toEqual([]);
  for (const [rcode, outcome] of [
    [rcodes.SERVFAIL, "failed"],
    [rcodes.NXDOMAIN, "missing"],
  ] as const)
    expect(readAnswer({ ...message, rcode }, "www.example")).toEqual({ outcome, aliases: [], addresses: [] });
  const chain = Array.from({ length: 100 }, (_, i) => alias(`n${i}.example`, `n${i + 1}.example`));
  const long = { ...message, answers: [...chain, aRecord("n100.example", "192.0.2.5")] };
  expect(readAnswer(long, "n0.example").addresses).toMatchObject([{ ip: "192.0.2.5" }]);
});

test("a client with rules by name gets no address that the guard has not learned", async () => {
  const { guard, ask } = await start();
  expect(JSON.stringify(await ask("api.allowed.example"))).toContain("192.0.2.2");
  guard.admitsByName = () => true;
  expect(JSON.stringify(await ask("api.allowed.example"))).toMatch(/^(?!.*192\.0\.2\.2).*192\.0\.2\.1/);
});

test("readAnswer() takes the hints of an HTTPS record, and nothing from a damaged one", () => {
  const hintsOf = (hex: string) => {
    const data = { kind: "UNKNOWN", type: 65, bytes: Buffer.from(hex.replaceAll(" ", ""), "hex") } as const;
    const message = { ...emptyMessage, answers: [{ name: "www.example", class: 1, ttlSeconds: 5, data }] };
    return readAnswer(message, "www.example").addresses.map(({ ip }) => ip);
  };
  const ipv6 = `0006 0010 20010db8 ${"00".repeat(11)}01`;
  expect(hintsOf(`0001 016100 0001 0003 026832 0004 0008 c0000201 c0000202 ${ipv6}`)).toEqual([
    "192.0.2.1",
    "192.0.2.2",
    "2001:db8::1",
  ]);
  for (const damaged of ["", "0001 3f61", "0001 00 0004 ffff c000"]) expect(hintsOf(damaged)).toEqual([]);
});
