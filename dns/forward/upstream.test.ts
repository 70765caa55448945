/** Selection, suspension and recovery of upstream servers; zones, hedging, cookies, TLS, loops and expired answers. */
import { execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import type { Clock, Timer } from "../../base/clock/index.ts";
import { MemoryCatalog } from "../../test/fakes/memory-catalog.ts";
import { pauselessClock } from "../../test/fakes/pauseless-clock.ts";
import { testDirectory } from "../../test/fixtures/directory.ts";
import { bits, cache, question, testForwarder, upstream } from "../../test/fixtures/forwarder.ts";
import { answers } from "../../test/fixtures/name-server.ts";
import type { NameServer } from "../client/exchange.ts";
import { dnsServer, queryDns } from "../index.ts";
import { decodeMessage } from "../wire/decode.ts";
import { encodeMessage } from "../wire/encode.ts";
import type { Message } from "../wire/message.ts";
import { extendedErrorOption, extendedErrors, rcodes } from "../wire/numbers.ts";
import type { ForwarderOptions } from "./forwarder.ts";
import { parseForwardZone, parseNameServer } from "./name-servers.ts";

function forwarder(servers: readonly NameServer[], more: Partial<ForwarderOptions> = {}) {
  const made = testForwarder(() => servers, {
    isOurs: () => false,
    pauseMinMs: 20,
    pauseMaxMs: 40,
    staleAfterMs: 50,
    cache: { ...cache, staleSecondsMax: 86_400 },
    ...more,
  });
  const ask = async (name: string) => {
    const { message, errors } = await made.forward(question(name), bits);
    const ips = message.answers.map(({ data }) => (data.kind === "A" ? data.address : data.kind));
    return { message, errors, ips };
  };
  return { made, ask };
}

/** A clock that tests can move forward while timers run by themselves, since sockets do not wait for a manual clock. */
class ShiftedClock implements Clock {
  #aheadMs = 0;
  readonly setTimer = pauselessClock.setTimer.bind(pauselessClock);
  readonly sleep = pauselessClock.sleep.bind(pauselessClock);
  monotonicMs = () => pauselessClock.monotonicMs() + this.#aheadMs;
  wallMs = () => pauselessClock.wallMs() + this.#aheadMs;
  shift(seconds: number): void {
    this.#aheadMs += seconds * 1000;
  }
}

describe("a server that does not reply", () => {
  test("is suspended, recovers after a successful probe, and is used again", async () => {
    let works = false;
    const first = await upstream((query) => (works ? answers("192.0.2.1")(query) : undefined));
    const second = await upstream(answers("192.0.2.2"));
    const { made, ask } = forwarder([first, second]);
    expect((await ask("a.example")).ips).toEqual(["192.0.2.2"]);
    const clients = first.seen.length;
    expect(clients).toBe(1);
    expect(made.stats().upstreams[0]?.rests).toBe(true);
    await expect.poll(() => first.seen.length).toBeGreaterThan(clients + 1);
    expect(first.seen.slice(clients).every(({ questions }) => questions[0]?.name === "")).toBe(true);
    expect((await ask("b.example")).ips).toEqual(["192.0.2.2"]);
    works = true;
    await expect.poll(() => made.stats().upstreams[0]?.rests).toBe(false);
    await expect.poll(async () => (await ask(`c${Math.random()}.example`)).ips).toEqual(["192.0.2.1"]);
  });

  test("is found as a standby too, while the first server answers all clients", async () => {
    const clock = new ShiftedClock();
    const second = await upstream(() => undefined);
    const { made, ask } = forwarder([await upstream(answers("192.0.2.1")), second], { clock });
    let asked = 0;
    const failing = async () => {
      await ask(`n${asked++}.example`);
      clock.shift(1);
      return made.stats().failing;
    };
    await expect
      .poll(failing)
      .toMatchObject([{ server: `127.0.0.1 port ${second.port}`, kind: "silent", hasOther: true }]);
  });

  test("is still asked when there is no other", async () => {
    const only = await upstream(() => undefined);
    const { ask } = forwarder([only], { pauseMinMs: 60_000, pauseMaxMs: 60_000, timeoutMs: 20 });
    await expect(ask("a.example")).rejects.toMatchObject({ code: "DNS_QUERY_FAILED" });
    await expect(ask("b.example")).rejects.toMatchObject({ code: "DNS_QUERY_FAILED" });
    expect(only.seen.length).toBe(6);
  });
});

describe("a slow server", () => {
  test("has the next server asked meanwhile, within the limit of hedges", async () => {
    const mute = await upstream(() => undefined);
    const quick = await upstream(answers("192.0.2.2"));
    const bound = { timeoutMs: 500, hedgeMinMs: 20, pauseMinMs: 60_000 };
    const { made, ask } = forwarder([mute, quick], { ...bound, timeoutMs: 2000 });
    const asking = ask("a.example");
    await expect.poll(() => quick.seen.length).toBe(1);
    expect(made.stats().upstreams[0]?.rests).toBe(false);
    expect((await asking).ips).toEqual(["192.0.2.2"]);
    expect([mute.seen.length, quick.seen.length]).toEqual([1, 1]);

    const without = forwarder([mute, quick], { ...bound, hedgesMax: 0 });
    const waiting = without.ask("a.example");
    await expect.poll(() => quick.seen.length).toBe(2);
    expect(without.made.stats().upstreams[0]?.rests).toBe(true);
    expect((await waiting).ips).toEqual(["192.0.2.2"]);
  });

  test("decides whether a name exists and which address it has, unless it fails", async () => {
    const denying = await upstream((query) => ({ ...query, response: true, rcode: rcodes.NXDOMAIN }));
    // A truncated reply makes it slower than the hedge, which starts at once.
    const slow = await upstream(
      (query) => ({ ...query, response: true, truncated: true }),
      answers("192.0.2.1"),
    );
    const bound = { timeoutMs: 300, hedgeMinMs: 0, pauseMinMs: 60_000 };
    const silent = await upstream(() => undefined);
    expect((await forwarder([silent, denying], bound).ask("a.example")).message.rcode).toBe(rcodes.NXDOMAIN);
    for (const next of [denying, await upstream(answers("192.0.2.2"))]) {
      const { ask } = forwarder([slow, next], { ...bound, timeoutMs: 60_000 });
      for (const name of ["a.example", "b.example"]) expect((await ask(name)).ips).toEqual(["192.0.2.1"]);
    }
  });
});

describe("zones", () => {
  test("send their names to their own servers, with the longest zone first", async () => {
    const [other, corp, lab] = await Promise.all([1, 2, 3].map((n) => upstream(answers(`192.0.2.${n}`))));
    const zones = [
      { zone: "", servers: () => [other as NameServer] },
      { zone: "corp.example", servers: () => [corp as NameServer] },
      { zone: "lab.corp.example", servers: () => [lab as NameServer] },
    ];
    const { ask } = forwarder([], { zones });
    const asked = ["a.example", "Corp.Example", "x.corp.example", "x.LAB.corp.example", "notcorp.example"];
    expect(await Promise.all(asked.map(async (name) => (await ask(name)).ips[0]))).toEqual(
      [1, 2, 2, 3, 1].map((n) => `192.0.2.${n}`),
    );
  });

  test.each([
    ["192.0.2.1", { address: "192.0.2.1", port: 53 }],
    ["192.0.2.1:5353", { address: "192.0.2.1", port: 5353 }],
    ["2001:db8::1", { address: "2001:db8::1", port: 53 }],
    ["[2001:db8::1]:5353", { address: "2001:db8::1", port: 5353 }],
    ["tls://192.0.2.1#dns.example", { address: "192.0.2.1", port: 853, tlsName: "dns.example" }],
    ["tls://[2001:db8::1]:8853#d.example", { address: "2001:db8::1", port: 8853, tlsName: "d.example" }],
  ])("the server %s is parsed as %j", (text, expected) => {
    expect(parseNameServer(text)).toEqual(expected);
  });

  test.each(["", "example", "192.0.2.1:0", "192.0.2.1:70000", "tls://192.0.2.1", "192.0.2.1#x", "[x]:53"])(
    "the server %j is refused",
    (text) => expect(() => parseNameServer(text)).toThrow(/expected ADDRESS/),
  );

  test("are parsed as ZONE=SERVER,SERVER", () => {
    expect(parseForwardZone("Corp.example.=10.0.0.1,10.0.0.2:54")).toEqual({
      zone: "corp.example",
      servers: [
        { address: "10.0.0.1", port: 53 },
        { address: "10.0.0.2", port: 54 },
      ],
    });
    for (const text of ["corp.example", "=10.0.0.1", "corp.example="])
      expect(() => parseForwardZone(text)).toThrow();
  });
});

describe("an expired answer", () => {
  const errorsOf = (reply: { errors: readonly { code: number; text: string }[] }) => reply.errors;

  test("is returned with its age and a TTL of 30 s when no server replies, immediately while the failure is recent, and never becomes fresh by itself", async () => {
    const clock = new ShiftedClock();
    let works = true;
    const server = await upstream((query) => (works ? answers("192.0.2.1")(query) : undefined));
    const { made, ask } = forwarder([server], { clock, timeoutMs: 30, triesMax: 1, pauseMinMs: 60_000 });
    await ask("a.example");
    works = false;
    clock.shift(100);
    const stale = await ask("a.example");
    expect(stale.ips).toEqual(["192.0.2.1"]);
    expect(stale.message.answers[0]?.ttlSeconds).toBe(30);
    expect(errorsOf(stale)).toEqual([{ code: extendedErrors.StaleAnswer, text: "expired 40 s ago" }]);
    const seen = server.seen.length;
    expect((await ask("a.example")).ips).toEqual(["192.0.2.1"]);
    expect(server.seen.length).toBe(seen);
    works = true;
    clock.shift(31);
    expect((await ask("a.example")).errors).toEqual([]);
    expect(made.stats()).toMatchObject({ stale: 2 });
    clock.shift(86_400 + 60);
    works = false;
    await expect(ask("a.example")).rejects.toMatchObject({ code: "DNS_QUERY_FAILED" });
  });

  test("becomes a stale NXDOMAIN if it was an NXDOMAIN", async () => {
    const clock = new ShiftedClock();
    let works = true;
    const soa = {
      kind: "SOA",
      primary: "a",
      mailbox: "b",
      serial: 1,
      refreshSeconds: 1,
      retrySeconds: 1,
    } as const;
    const data = { ...soa, expireSeconds: 1, minimumSeconds: 20 };
    const authorities = [{ name: "example", class: 1, ttlSeconds: 20, data }];
    const no = (query: Message) => ({ ...query, response: true, rcode: rcodes.NXDOMAIN, authorities });
    const server = await upstream((query) =>
      works ? no(query) : { ...query, response: true, rcode: rcodes.SERVFAIL },
    );
    const { ask } = forwarder([server], { clock, triesMax: 1 });
    await ask("none.example");
    works = false;
    clock.shift(25);
    const stale = await ask("none.example");
    expect(stale.message.rcode).toBe(rcodes.NXDOMAIN);
    expect(errorsOf(stale)).toEqual([{ code: extendedErrors.StaleNxdomain, text: "expired 5 s ago" }]);
  });

  test("counts once when the server fails after it was returned", async () => {
    const clock = new ShiftedClock();
    let works = true;
    const server = await upstream((query) => (works ? answers("192.0.2.1")(query) : undefined));
    const { made, ask } = forwarder([server], { clock, triesMax: 1, staleAfterMs: 10 });
    await ask("a.example");
    works = false;
    clock.shift(100);
    await ask("a.example");
    await expect.poll(() => made.stats().failed).toBe(1);
    expect(made.stats().stale).toBe(1);
  });

  test("is returned while a slow server has not replied yet", async () => {
    const clock = new ShiftedClock();
    let works = true;
    const server = await upstream((query) => (works ? answers("192.0.2.1")(query) : undefined));
    const { ask } = forwarder([server], { clock, timeoutMs: 5000, triesMax: 1, staleAfterMs: 30 });
    await ask("a.example");
    works = false;
    clock.shift(100);
    expect((await ask("a.example")).errors).toHaveLength(1);
  });
});

test("an answer that is requested shortly before its expiry is renewed in advance", async () => {
  const clock = new ShiftedClock();
  const server = await upstream(answers("192.0.2.1"));
  const { ask } = forwarder([server], { clock });
  await ask("a.example");
  await ask("a.example");
  clock.shift(50);
  await ask("a.example");
  expect(server.seen).toHaveLength(1);
  clock.shift(5);
  await ask("a.example");
  await expect.poll(() => server.seen.length).toBe(2);
});

test("a question that failed recently fails again without a request", async () => {
  const clock = new ShiftedClock();
  const server = await upstream((query) => ({ ...query, response: true, rcode: rcodes.SERVFAIL }));
  const { ask } = forwarder([server], { clock, triesMax: 1, pauseMinMs: 60_000 });
  expect((await ask("a.example")).message.rcode).toBe(rcodes.SERVFAIL);
  expect((await ask("a.example")).message.rcode).toBe(rcodes.SERVFAIL);
  expect(server.seen).toHaveLength(1);
  clock.shift(2);
  await ask("a.example");
  expect(server.seen).toHaveLength(2);
});

test("a server's cookie is sent back to it, BADCOOKIE causes a retry, and a wrong cookie is rejected", async () => {
  const cookieOf = ({ edns }: Message) =>
    edns?.options.find(({ code }) => code === 10)?.data ?? new Uint8Array();
  const ours = (query: Message) => Buffer.concat([cookieOf(query).subarray(0, 8), Buffer.alloc(16, 7)]);
  const withCookie = (query: Message, data: Uint8Array, rcode: number, ip?: string): Message => ({
    ...(ip === undefined ? { ...query, response: true } : answers(ip)(query)),
    rcode,
    edns: { udpBytes: 1232, version: 0, dnssecOk: false, options: [{ code: 10, data }] },
  });
  const server = await upstream((query) =>
    Buffer.compare(cookieOf(query), ours(query)) === 0
      ? [
          withCookie(query, Buffer.alloc(24, 1), 0, "203.0.113.66"),
          withCookie(query, ours(query), 0, "192.0.2.1"),
        ]
      : withCookie(query, ours(query), rcodes.BADCOOKIE),
  );
  const { ask } = forwarder([server]);
  expect((await ask("a.example")).ips).toEqual(["192.0.2.1"]);
  expect((await ask("b.example")).ips).toEqual(["192.0.2.1"]);
  expect(server.seen.map((query) => cookieOf(query).length)).toEqual([8, 24, 24]);
});

test("a server without EDNS support is asked without EDNS", async () => {
  const server = await upstream(({ edns, ...query }) =>
    edns ? { ...query, response: true, rcode: rcodes.FORMERR } : answers("192.0.2.1")(query),
  );
  const { ask } = forwarder([server]);
  expect((await ask("a.example")).ips).toEqual(["192.0.2.1"]);
  await ask("b.example");
  expect(server.seen.map(({ edns }) => edns !== undefined)).toEqual([true, false, false]);
});

describe("between two of our servers", () => {
  async function serve(more: Partial<Parameters<typeof dnsServer>[0]>) {
    const catalog = new MemoryCatalog();
    const node = { node: "n", nodeUp: true, nodeAddresses: [parseIp("10.1.0.1")], port: 1, tags: [] };
    catalog.setService("web", [{ ...node, status: "passing" }]);
    const loopback = { address: parseIp("127.0.0.1"), port: 0 };
    const server = dnsServer({ listen: [loopback], catalog, udp: "main", ...more });
    const [endpoint] = await server.start();
    onTestFinished(() => server.stop());
    return { server, port: endpoint?.port ?? 0 };
  }

  test("a question over TLS uses one persistent connection, and only a server with the right name is accepted", async () => {
    const path = testDirectory();
    const certFile = join(path, "cert.pem");
    const keyFile = join(path, "key.pem");
    const what = [
      "-nodes",
      "-days",
      "2",
      "-subj",
      "/CN=dns.example",
      "-addext",
      "subjectAltName=DNS:dns.example",
    ];
    const key = ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1"];
    execFileSync("openssl", [...key, ...what, "-keyout", keyFile, "-out", certFile], { stdio: "ignore" });
    const { server } = await serve({ tls: { certFile, keyFile, port: 0 }, domains: ["far"] });
    const port = server.tlsEndpoints()[0]?.port ?? 0;
    const ca = readFileSync(certFile, "utf8");
    const { ask } = forwarder([{ address: "127.0.0.1", port, tlsName: "dns.example" }], {
      ca,
      timeoutMs: 2000,
    });
    const names = ["web.service.far", "WEB.service.far", "n.node.far", "web.service.dc1.far"];
    const replies = await Promise.all(names.map(ask));
    expect(replies.map(({ ips }) => ips[0] ?? "none")).toEqual(["10.1.0.1", "10.1.0.1", "none", "10.1.0.1"]);
    expect(server.stats().tcpConnections).toBe(1);
    const wrong = forwarder([{ address: "127.0.0.1", port, tlsName: "evil.example" }], { ca, triesMax: 1 });
    await expect(wrong.ask("web.service.far")).rejects.toMatchObject({ code: "DNS_QUERY_FAILED" });
  });

  test("a loop is reported at once", async () => {
    const servers: NameServer[] = [];
    const limits = { forwardTimeoutMs: 1000, forwardTriesMax: 1 };
    const { port } = await serve({ forward: { servers }, limits });
    const second = await serve({ forward: { servers: [{ address: "127.0.0.1", port }] }, limits });
    servers.push({ address: "127.0.0.1", port: second.port });
    const reply = await queryDns({
      server: "127.0.0.1",
      port,
      name: "x.example",
      type: "A",
      timeoutMs: 4000,
    });
    expect([rcodes.SERVFAIL, rcodes.REFUSED]).toContain(reply.rcode);
    expect(reply.edns?.options.some(({ code }) => code === extendedErrorOption)).toBe(true);
  });
});

test("a server that always answers after the timeout is measured by a probe, and then gets more time", async () => {
  const timers: Timer[] = [];
  const slow = createSocket("udp4").on("message", (bytes, { port, address }) => {
    const reply = encodeMessage(answers("192.0.2.1")(decodeMessage(bytes)));
    const timer = pauselessClock.setTimer(150, () => slow.send(reply, port, address));
    timers.push(timer);
  });
  await once(slow.bind(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    for (const timer of timers) timer.cancel();
    slow.close();
  });
  const { ask } = forwarder([slow.address()], { triesMax: 1 });
  await expect(ask("first.example")).rejects.toThrow();
  let asked = 0;
  await vi.waitFor(async () => expect((await ask(`${asked++}.example`)).ips).toEqual(["192.0.2.1"]));
});
