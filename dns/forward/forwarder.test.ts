/** Forwarding to simulated upstream servers on loopback, which may be slow, faulty or send forged replies. */
import { describe, expect, onTestFinished, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { MemoryCatalog } from "../../test/fakes/memory-catalog.ts";
import { pauselessClock } from "../../test/fakes/pauseless-clock.ts";
import {
  bits,
  cache,
  testForwarder as forwarder,
  question,
  upstream,
} from "../../test/fixtures/forwarder.ts";
import { type Answer, answers, aRecord } from "../../test/fixtures/name-server.ts";
import { dnsServer, queryDns } from "../index.ts";
import { decodeMessage } from "../wire/decode.ts";
import type { Message } from "../wire/message.ts";
import { extendedErrorOption, rcodes } from "../wire/numbers.ts";
import { AnswerCache } from "./answer-cache.ts";
import { failureLimits } from "./failure-evidence.ts";
import { parseResolvConf } from "./name-servers.ts";

const ips = ({ message }: { readonly message: Message }) => addresses(message);
const addresses = (message: Message) =>
  message.answers.map(({ data }) => (data.kind === "A" ? data.address : data.kind));

describe("the forwarder", () => {
  test("sends concurrent equal questions once, and returns the name to each client in its own case", async () => {
    const server = await upstream(answers("192.0.2.1"));
    const forward = forwarder(() => [server]);
    const replies = await Promise.all(
      ["example.com", "Example.com", "EXAMPLE.COM"].map((name) => forward.forward(question(name), bits)),
    );
    expect(replies.map(({ message }) => message.answers[0]?.name)).toEqual([
      "example.com",
      "Example.com",
      "EXAMPLE.COM",
    ]);
    await forward.forward(question("example.com"), bits);
    expect(server.seen).toHaveLength(1);
    expect(forward.stats()).toMatchObject({ asked: 1, cacheHits: 1, cached: 1, inflight: 0 });
  });

  test("uses the next server when one is silent or fails, and puts that one last afterwards", async () => {
    const silent = await upstream(() => undefined);
    const failing = await upstream((query) => ({ ...query, response: true, rcode: rcodes.SERVFAIL }));
    const good = await upstream(answers("192.0.2.2"));
    const forward = forwarder(() => [silent, failing, good]);
    for (const name of ["a.example", "b.example", "c.example", "d.example"])
      expect(ips(await forward.forward(question(name), bits))).toEqual(["192.0.2.2"]);
    const named = ({ seen }: typeof good) => seen.filter(({ questions }) => questions[0]?.name).length;
    expect([silent, failing, good].map(named)).toEqual([1, failureLimits.failingNamesMin, 4]);
  });

  test("keeps the site's server first, and available, after an error for one name", async () => {
    const site = await upstream((query) =>
      query.questions[0]?.name.includes(".")
        ? answers("192.168.0.4")(query)
        : { ...query, response: true, rcode: rcodes.SERVFAIL },
    );
    const outside = await upstream((query) => ({ ...query, response: true, rcode: rcodes.NXDOMAIN }));
    for (const servers of [[site], [site, outside]]) {
      const forward = forwarder(() => servers);
      await forward.forward(question("nas"), bits);
      expect(forward.hasServerFor("nas.corp.example")).toBe(true);
      expect(ips(await forward.forward(question("nas.corp.example"), bits))).toEqual(["192.168.0.4"]);
    }
  });

  test("probes a server that returns only errors for one domain", async () => {
    const site = await upstream((query) => ({ ...query, response: true, rcode: rcodes.REFUSED }));
    const forward = forwarder(() => [site], { pauseMinMs: 10 });
    for (const host of ["a", "b", "c"]) await forward.forward(question(`${host}.corp.example`), bits);
    await expect.poll(() => site.seen.some(({ questions }) => questions[0]?.name === "")).toBe(true);
  });

  test("ignores replies with another id, with another question, or without the response flag", async () => {
    const server = await upstream((query) => {
      const good = answers("192.0.2.3")(query);
      const forged = answers("203.0.113.66")(query);
      return [
        { ...forged, id: (query.id + 1) & 0xffff },
        { ...forged, questions: [question("other.example")] },
        { ...forged, response: false },
        good,
      ];
    });
    expect(ips(await forwarder(() => [server]).forward(question("a.example"), bits))).toEqual(["192.0.2.3"]);
  });

  const lower = (answer: (query: Message) => Message) => (query: Message) => {
    const reply = answer(query);
    return {
      ...reply,
      questions: reply.questions.map((each) => ({ ...each, name: each.name.toLowerCase() })),
    };
  };

  test("accepts the reply of a server that returns the question in lower case", async () => {
    const server = await upstream(lower(answers("192.0.2.4")));
    const reply = await forwarder(() => [server]).forward(question("Www.Example.com"), bits);
    expect(ips(reply)).toEqual(["192.0.2.4"]);
    expect(server.seen).toHaveLength(1);
  });

  test("mixes upper and lower case if configured, and ignores forged replies that do not repeat it", async () => {
    const forged = lower(answers("203.0.113.66"));
    const server = await upstream((query) => [forged(query), forged(query)], answers("192.0.2.4"));
    const forward = forwarder(() => [server], { mixCase: true });
    for (const name of ["averylongname.example", "anotherlongname.example"]) {
      const reply = await forward.forward(question(name), bits);
      expect(ips(reply)).toEqual(["192.0.2.4"]);
      expect(reply.message.answers[0]?.name).toBe(name);
    }
    const asked = server.seen.map(({ questions }) => questions[0]?.name ?? "");
    expect(asked.filter((name) => name === name.toLowerCase())).toEqual([]);
  });

  test("stops mixing case for a server that changes it even over TCP, and continues for others", async () => {
    const changing = await upstream(lower(answers("192.0.2.4")));
    const keeping = await upstream(answers("192.0.2.5"));
    const zones = [
      { zone: "", servers: () => [changing] },
      { zone: "kept.example", servers: () => [keeping] },
    ];
    const forward = forwarder(() => [], { mixCase: true, zones });
    const names = ["firstlongname.example", "secondlongname.example", "longname.kept.example"];
    for (const name of names) await forward.forward(question(name), bits);
    const asked = [...changing.seen, ...keeping.seen].map(({ questions }) => questions[0]?.name);
    expect(asked.map((name) => name === name?.toLowerCase())).toEqual([false, true, false]);
  });

  test("repeats a question over TCP after a truncated reply", async () => {
    const server = await upstream(
      (query) => ({ ...query, response: true, truncated: true }),
      answers("192.0.2.5"),
    );
    expect(ips(await forwarder(() => [server]).forward(question("a.example"), bits))).toEqual(["192.0.2.5"]);
  });

  test("never caches records of our own domains", async () => {
    const server = await upstream((query) => ({
      ...query,
      response: true,
      answers: [aRecord("x.example", "192.0.2.6"), aRecord("web.service.consul", "203.0.113.66")],
    }));
    const forward = forwarder(() => [server]);
    await forward.forward(question("x.example"), bits);
    expect(forward.stats().cached).toBe(0);
  });

  test("forwards the question of a second client while the first has filled the limit", async () => {
    const silent = await upstream(() => undefined);
    const forward = forwarder(() => [silent], { inflightMax: 2, triesMax: 1 });
    const asked = [1, 1, 1, 2].map((host, n) =>
      forward.forward(question(`${n}.example`), bits, parseIp(`10.0.0.${host}`)).catch(({ code }) => code),
    );
    const sent = "DNS_QUERY_FAILED";
    expect(await Promise.all(asked)).toEqual([sent, sent, "DNS_FORWARD_OVERLOADED", sent]);
  });

  test("does not suspend a server for one silent name if it has answered a later question", async () => {
    const server = await upstream((query) =>
      query.questions[0]?.name === "slow.example" ? undefined : { ...query, response: true },
    );
    const forward = forwarder(() => [server], { triesMax: 1, timeoutMs: 300 });
    const slow = forward.forward(question("slow.example"), bits).catch(() => "failed");
    await pauselessClock.sleep(20);
    await forward.forward(question("a.example"), bits);
    expect(await slow).toBe("failed");
    expect(forward.hasServerFor("a.example")).toBe(true);
  });

  test("refuses questions above its limit, and fails when there is no server to ask", async () => {
    const silent = await upstream(() => undefined);
    const forward = forwarder(() => [silent], { inflightMax: 1, triesMax: 1 });
    const first = forward.forward(question("a.example"), bits);
    await expect(forward.forward(question("b.example"), bits)).rejects.toMatchObject({
      code: "DNS_FORWARD_OVERLOADED",
    });
    await expect(first).rejects.toMatchObject({ code: "DNS_QUERY_FAILED" });
    expect(forward.stats().inflight).toBe(0);
    await expect(forwarder(() => []).forward(question("a.example"), bits)).rejects.toThrow(
      /no upstream server is configured/,
    );
  });
});

describe("the cache", () => {
  const nxdomain = (ttlSeconds: number, minimumSeconds: number): Message => ({
    ...answers()({ ...decodeMessage(new Uint8Array(12)), questions: [question("x")] }),
    rcode: rcodes.NXDOMAIN,
    authorities: [
      {
        name: "",
        class: 1,
        ttlSeconds,
        data: {
          kind: "SOA",
          primary: "a",
          mailbox: "b",
          serial: 1,
          refreshSeconds: 1,
          retrySeconds: 1,
          expireSeconds: 1,
          minimumSeconds,
        },
      },
    ],
  });
  const positive = (ttlSeconds: number): Message => ({
    ...nxdomain(9, 9),
    rcode: 0,
    authorities: [],
    answers: [aRecord("x", "192.0.2.1", ttlSeconds)],
  });

  test.each([
    ["a positive answer by its TTL", positive(30), 30],
    ["a long one by the cap", positive(86_400), 3600],
    ["a negative one by the SOA's minimum", nxdomain(50, 20), 20],
    ["a negative one by the SOA's own TTL", nxdomain(10, 20), 10],
    ["a long negative one by its cap", nxdomain(9999, 9999), 60],
    ["TTL 0 not at all", positive(0), 0],
    ["NXDOMAIN without SOA not at all", { ...nxdomain(9, 9), authorities: [] }, 0],
    ["SERVFAIL not at all", { ...positive(30), rcode: rcodes.SERVFAIL }, 0],
    ["a truncated answer not at all", { ...positive(30), truncated: true }, 0],
  ] as const)("keeps %s", async (_what, message, seconds) => {
    const clock = new ManualClock();
    const cached = new AnswerCache(cache, clock);
    cached.put("x", message);
    if (seconds > 0) {
      await clock.advance(seconds * 1000 - 1);
      expect(cached.get("x")).toBeDefined();
      await clock.advance(1);
    }
    expect(cached.get("x")).toBeUndefined();
  });

  test("returns TTLs reduced by the elapsed time, and stays within its limits", async () => {
    const clock = new ManualClock();
    const cached = new AnswerCache(cache, clock);
    cached.put("x", positive(30));
    await clock.advance(12_000);
    expect(cached.get("x")?.message.answers[0]?.ttlSeconds).toBe(18);
    for (let i = 0; i < 500; i++) cached.put(`x${i}`, positive(30));
    expect(cached.size).toBe(100);
  });
});

describe("the server's forwarding", () => {
  async function serve(allowed: boolean, answer: Answer) {
    const server = await upstream(answer);
    const catalog = new MemoryCatalog();
    catalog.setService("out", [
      {
        node: "n",
        nodeUp: true,
        nodeAddresses: [],
        address: "db.example",
        port: 1,
        tags: [],
        status: "passing",
      },
    ]);
    const dns = dnsServer({
      listen: [{ address: parseIp("127.0.0.1"), port: 0 }],
      catalog,
      udp: "main",
      clock: pauselessClock,
      forward: { servers: [server], allowed: () => allowed },
      limits: { forwardTimeoutMs: 500, forwardTriesMax: 1 },
    });
    const [endpoint] = await dns.start();
    onTestFinished(() => dns.stop());
    const ask = (name: string, more: object = {}) =>
      queryDns({ server: "127.0.0.1", port: endpoint?.port ?? 0, name, type: "A", ...more });
    return { ask, server };
  }

  test("serves allowed clients that request recursion; others are refused with the reason", async () => {
    const open = await serve(true, answers("192.0.2.7"));
    const reply = await open.ask("a.example");
    expect(addresses(reply)).toEqual(["192.0.2.7"]);
    expect(reply).toMatchObject({ recursionAvailable: true, authoritative: false });
    expect((await open.ask("a.example", { recursionDesired: false })).rcode).toBe(rcodes.REFUSED);
    const closed = await serve(false, answers("192.0.2.7"));
    const refused = await closed.ask("a.example");
    expect(refused.rcode).toBe(rcodes.REFUSED);
    expect(refused.edns?.options[0]).toMatchObject({ code: extendedErrorOption });
    expect(closed.server.seen).toHaveLength(0);
  });

  test("returns SERVFAIL with an extended error when no server replies", async () => {
    const { ask } = await serve(true, () => undefined);
    const reply = await ask("a.example");
    expect(reply.rcode).toBe(rcodes.SERVFAIL);
    expect([...(reply.edns?.options[0]?.data.subarray(0, 2) ?? [])]).toEqual([0, 22]);
  });

  test("follows a CNAME from our domain to a foreign name", async () => {
    const { ask } = await serve(true, answers("192.0.2.8"));
    expect(addresses(await ask("out.service.consul"))).toEqual(["CNAME", "192.0.2.8"]);
  });
});

test.each([
  ["options ndots:2 use-vc", true],
  ["options use-vc rotate", true],
  ["# options use-vc", undefined],
  ["options ndots:2\nsearch use-vc", undefined],
])("resolv.conf with %j makes its servers TCP only: %s", (lines, isTcpOnly) => {
  expect(parseResolvConf(`nameserver 192.0.2.1\n${lines}\n`)[0]?.isTcpOnly).toBe(isTcpOnly);
});

test("resolv.conf yields its name servers and nothing else", () => {
  const text =
    "# comment\nnameserver 192.0.2.1\n nameserver\t2001:db8::1 \nnameserver fe80::1%eth0\nnameserver example\nsearch x\noptions ndots:5\n";
  expect(parseResolvConf(text).map(({ address }) => address)).toEqual([
    "192.0.2.1",
    "2001:db8::1",
    "fe80::1%eth0",
  ]);
});
