/** The server on loopback, queried by dig, kdig, our own client and hostile clients. */
import { execFile } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { promisify } from "node:util";
import { describe, expect, onTestFinished, test } from "vitest";
import { parseCidr, parseIp } from "../base/addr/index.ts";
import { Listeners } from "../base/listeners/index.ts";
import { NetworkReach } from "../registry/index.ts";
import { ManualClock } from "../test/fakes/manual-clock.ts";
import { MemoryCatalog } from "../test/fakes/memory-catalog.ts";
import { dividedNetworks } from "../test/fixtures/divided-networks.ts";
import { tenancyOf } from "../test/fixtures/tenancy.ts";
import {
  type CatalogReader,
  type DnsServerOptions,
  dnsServer,
  queryDns,
  type ServiceInstance,
} from "./index.ts";
import { FrameReader, frame } from "./listen/frames.ts";
import { decodeMessage } from "./wire/decode.ts";
import { encodeMessage } from "./wire/encode.ts";
import { emptyMessage, type Message } from "./wire/message.ts";
import { rcodes, typeNumbers } from "./wire/numbers.ts";

const run = promisify(execFile);
const loopback = parseIp("127.0.0.1");

function instance(n: number, more: Partial<ServiceInstance> = {}): ServiceInstance {
  const address = parseIp(`10.1.${n >> 8}.${n & 255}`);
  return {
    node: `n${n}`,
    nodeUp: true,
    nodeAddresses: [address],
    port: 8000 + n,
    tags: [],
    status: "passing",
    ...more,
  };
}

/** The threads that can answer UDP queries. */
const udpModes = ["main", "worker"] as const;

async function start(more: Partial<DnsServerOptions> = {}) {
  const catalog = new MemoryCatalog();
  catalog.setService("web", [
    instance(1, { tags: ["v1"] }),
    instance(2),
    instance(3, { status: "critical" }),
  ]);
  catalog.setService(
    "big",
    Array.from({ length: 300 }, (_, i) => instance(i)),
  );
  catalog.setNode("n1", {
    name: "n1",
    up: true,
    addresses: [parseIp("10.1.0.1"), parseIp("fd00::1")],
    meta: { rack: "a7" },
  });
  catalog.setReverse(parseIp("10.1.0.1"), [{ kind: "node", name: "n1", datacenter: "dc1" }]);
  const server = dnsServer({
    listen: [{ address: loopback, port: 0 }],
    catalog,
    udp: "main",
    reversePools: () => [parseCidr("10.1.0.0/16")],
    ...more,
  });
  const [endpoint] = await server.start();
  onTestFinished(() => server.stop());
  const port = endpoint?.port ?? 0;
  const ask = (name: string, type: string, rest: object = {}) =>
    queryDns({ server: "127.0.0.1", port, name, type, timeoutMs: 4000, ...rest });
  return { catalog, server, port, ask };
}

const dig = async (port: number, ...args: string[]) =>
  (await run("dig", ["@127.0.0.1", "-p", String(port), "+tries=1", "+time=4", ...args])).stdout;
const kdig = async (port: number, ...args: string[]) =>
  (await run("kdig", ["@127.0.0.1", "-p", String(port), "+retry=0", "+time=4", ...args])).stdout;

test("an answer that DNS cannot encode gets SERVFAIL, and the next query its answer", async () => {
  const catalog = new MemoryCatalog("lab.");
  catalog.setService("web", [instance(1)]);
  const { ask } = await start({ catalog, datacenter: "lab." });
  for (const tcp of [false, true]) {
    expect(await ask("web.service.consul", "SRV", { tcp })).toMatchObject({ rcode: rcodes.SERVFAIL });
    expect(await ask("web.service.consul", "A", { tcp })).toMatchObject({ rcode: rcodes.NOERROR });
  }
});

test("a cached response ends when a new network divides its service", async () => {
  const changes = new Listeners();
  let reach = new NetworkReach();
  const { catalog, ask } = await start({
    networks: { reach: () => reach, onChange: (listener) => changes.add(listener) },
    neighbours: { networksOf: () => ["physics"] },
  });
  catalog.setService("db", [instance(1, { address: "10.1.0.9" }), instance(2, { address: "10.2.0.9" })]);
  expect((await ask("db.service.consul", "A")).answers).toHaveLength(2);
  reach = dividedNetworks;
  changes.notify();
  expect((await ask("db.service.consul", "A")).answers).toHaveLength(1);
});

test.each(udpModes)("a cached response never crosses tenants (%s)", async (udp) => {
  const networks = ["physics", "genomics"].map((name, at) => ({
    name,
    tenant: name,
    policy: "isolated" as const,
    pools: [parseCidr(`127.${at + 1}.0.0/16`)],
  }));
  const reach = new NetworkReach(networks);
  const tenancy = tenancyOf(networks);
  const { catalog, port, server } = await start({
    udp,
    networks: { reach: () => reach, tenancy: () => tenancy, onChange: () => () => undefined },
  });
  catalog.setService("db", [instance(1)]);
  catalog.setService("physics-db", [instance(2)]);
  const clients = ["127.0.0.1", "127.1.0.9", "127.2.0.9"];
  const answers = (name: string, ...more: string[]) =>
    Promise.all(
      clients.map(async (client) => (await dig(port, "-b", client, "+short", ...more, name)).trim()),
    );
  for (let turn = 0; turn < 2; turn++) {
    expect(await answers("db.service.consul")).toEqual(["10.1.0.1", "10.1.0.2", "10.1.0.1"]);
    expect(await answers("physics-db.service.consul")).toEqual(["10.1.0.2", "10.1.0.2", ""]);
  }
  await expect.poll(() => server.stats().ready).toBe(5);
  // The class of this query equals the scope in the keys of physics.
  expect(await answers("db.service.consul", "-c", "CLASS32897", "-t", "A", "-q")).toEqual(["", "", ""]);
  catalog.setService("genomics-db", [instance(3)]);
  expect(await answers("db.service.consul")).toEqual(["10.1.0.1", "10.1.0.2", "10.1.0.3"]);
});

describe.each(udpModes)("client subnet (%s)", (udpMode) => {
  test("orders answers by proximity to the subnet and returns a scope, even when a cached response exists", async () => {
    const { port, catalog } = await start({
      udp: udpMode,
      whereIs: (subnet) => (subnet === "10.9.8.0/24" ? { zone: "z2" } : undefined),
    });
    catalog.setService("web", [instance(1, { zone: "z1" }), instance(2, { zone: "z2" })]);
    await dig(port, "web.service.consul", "A", "+short");
    for (let turn = 0; turn < 8; turn++) {
      const near = await dig(port, "web.service.consul", "A", "+subnet=10.9.8.0/24");
      expect(near).toContain("CLIENT-SUBNET: 10.9.8.0/24/24");
      expect(near.indexOf("10.1.0.2")).toBeLessThan(near.indexOf("10.1.0.1\n"));
    }
    const elsewhere = await dig(port, "web.service.consul", "A", "+subnet=10.7.0.0/16");
    expect(elsewhere).toContain("CLIENT-SUBNET: 10.7.0.0/16/0");
    expect(elsewhere).toContain("ANSWER: 2");
    expect(await dig(port, "web.service.consul", "A", "+subnet=0")).toContain("CLIENT-SUBNET: 0.0.0.0/0/0");
    expect(await dig(port, "web.service.consul", "A", "+ednsopt=8:0001180a0a")).toContain("FORMERR");
    expect(await dig(port, "web.service.consul", "A")).not.toContain("CLIENT-SUBNET");
  });

  test("applies to a query's name, with the query's TTL", async () => {
    const { port, catalog } = await start({ udp: udpMode });
    catalog.setQuery("q", { service: "web", instances: [instance(4)], ttlSeconds: 12, near: "" });
    for (let turn = 0; turn < 3; turn++)
      expect(await dig(port, "q.query.consul", "A", "+noall", "+answer")).toMatch(
        /q\.query\.consul\.\s+12\sIN\sA\s10\.1\.0\.4/,
      );
    catalog.setQuery("q", undefined);
    expect(await dig(port, "q.query.consul", "A")).toContain("NXDOMAIN");
  });
});

describe.each(udpModes)("dig and kdig (%s)", (udpMode) => {
  test("get the addresses of healthy instances, with the name in the case of the question", async () => {
    const { port } = await start({ udp: udpMode });
    const lines = (await dig(port, "WeB.service.consul", "A", "+short")).trim().split("\n").sort();
    expect(lines).toEqual(["10.1.0.1", "10.1.0.2"]);
    const full = await dig(port, "WeB.Service.consul", "A");
    expect(full).toMatch(/flags: qr aa rd; QUERY: 1, ANSWER: 2, AUTHORITY: 0, ADDITIONAL: 1/);
    expect(full).toContain("WeB.Service.consul.\t0\tIN\tA\t10.1.0.");
    expect(full).toMatch(/EDNS: version: 0, flags:; udp: 1232/);
  });

  test.each([
    ["web.service.dc1.consul", "A", ["10.1.0.1", "10.1.0.2"]],
    ["web.service.dc1.dc.consul", "A", ["10.1.0.1", "10.1.0.2"]],
    ["v1.web.service.heddle", "A", ["10.1.0.1"]],
    ["_web._tcp.service.consul", "SRV", ["1 1 8001 n1.node.dc1.consul.", "1 1 8002 n2.node.dc1.consul."]],
    ["_web._v1.consul", "SRV", ["1 1 8001 n1.node.dc1.consul."]],
    ["n1.node.consul", "AAAA", ["fd00::1"]],
    ["n1.node.consul", "TXT", ['"rack=a7"']],
    ["0a000001.addr.consul", "A", ["10.0.0.1"]],
    ["consul", "NS", ["ns.consul."]],
    ["ns.consul", "A", ["127.0.0.1"]],
    ["1.0.1.10.in-addr.arpa", "PTR", ["n1.node.dc1.consul."]],
  ] as const)("%s %s", async (name, type, expected) => {
    const { port } = await start({ udp: udpMode });
    expect((await dig(port, name, type, "+short")).trim().split("\n").sort()).toEqual(expected);
    expect((await kdig(port, name, type, "+short", "+tcp")).trim().split("\n").sort()).toEqual(expected);
  });

  test("SRV includes the addresses of its targets in the additional section", async () => {
    const { port } = await start({ udp: udpMode });
    const full = await kdig(port, "web.service.consul", "SRV");
    expect(full).toMatch(/ANSWER: 2; AUTHORITY: 0; ADDITIONAL: 2/);
    expect(full).toMatch(/n1\.node\.dc1\.consul\.\s+0\s+IN\s+A\s+10\.1\.0\.1/);
  });

  test.each([
    ["none.service.consul", "NXDOMAIN"],
    ["web.service.dc9.consul", "NXDOMAIN"],
    ["web.service.dc1.more.labels.consul", "NXDOMAIN"],
    ["v9.web.service.consul", "NXDOMAIN"],
    ["9.9.1.10.in-addr.arpa", "NXDOMAIN"],
    ["service.consul", "NOERROR"],
  ])("%s returns %s, with SOA", async (name, status) => {
    const { port } = await start({ udp: udpMode });
    const full = await dig(port, name, "A");
    expect(full).toContain(`status: ${status}`);
    expect(full).toMatch(/SOA\tns\.consul\. hostmaster\.consul\. \d+ 3600 600 86400 0/);
  });

  test.each([
    [["example.com", "A"], "REFUSED"],
    [["web.service.consul", "AXFR", "+tcp"], "failed"],
    [["web.service.consul", "A", "-c", "CH"], "REFUSED"],
    [["+opcode=4", "web.service.consul", "A"], "NOTIMP"],
    [["+edns=1", "+noednsneg", "web.service.consul", "A"], "BADVERS"],
  ])("%j gets %s", async (args, status) => {
    const { port } = await start({ udp: udpMode });
    expect(await dig(port, ...args)).toMatch(new RegExp(status, "i"));
  });

  test("pipelined TCP queries are all answered on one connection", async () => {
    const { port } = await start({ udp: udpMode });
    const names = Array.from({ length: 40 }, () => ["web.service.consul", "SRV"]).flat();
    const out = await kdig(port, "+tcp", "+keepopen", "+short", ...names);
    expect(out.trim().split("\n")).toHaveLength(80);
  });
});

describe.each(udpModes)("size of answers (%s)", (udpMode) => {
  test("without EDNS: 512 bytes, TC, and the same subset each time, in whatever order the catalog returns it", async () => {
    const { port, catalog } = await start({ udp: udpMode });
    const seen = new Set<string>();
    const all = Array.from({ length: 300 }, (_, i) => instance(i));
    for (let i = 0; i < 5; i++) {
      catalog.setService("big", [...all.slice(i * 50), ...all.slice(0, i * 50)]);
      const reply = await udp(port, query("big.service.consul", typeNumbers.A));
      expect(reply.bytes.length).toBeLessThanOrEqual(512);
      expect(reply.message.truncated).toBe(true);
      expect(reply.message.edns).toBeUndefined();
      seen.add(
        JSON.stringify(
          reply.message.answers.map(({ data }) => (data.kind === "A" ? data.address : "")).sort(),
        ),
      );
    }
    expect(seen.size).toBe(1);
  });

  test.each([
    [1000, 1000],
    [4096, 1232],
    [100, 512],
  ])("a query with EDNS size %i gets at most %i bytes, with OPT", async (asked, limit) => {
    const { port } = await start({ udp: udpMode });
    const edns = { udpBytes: asked, version: 0, dnssecOk: true, options: [] };
    const reply = await udp(port, { ...query("big.service.consul", typeNumbers.SRV), edns });
    expect(reply.bytes.length).toBeLessThanOrEqual(limit);
    expect(reply.bytes.length).toBeGreaterThan(limit - 60);
    expect(reply.message.truncated).toBe(true);
    expect(reply.message.edns).toMatchObject({ udpBytes: 1232, dnssecOk: true });
  });

  test("TCP returns the complete answer", async () => {
    const { ask } = await start({ udp: udpMode });
    expect((await ask("big.service.consul", "A")).answers).toHaveLength(300);
    expect((await ask("big.service.consul", "SRV", { tcp: true })).additionals).toHaveLength(300);
  });
});

describe("concurrent queries", () => {
  test.each(udpModes)(
    "from one socket each get their own answer (%s)",
    async (udpMode) => {
      const { port, catalog } = await start({ udp: udpMode });
      const names = ["a", "bb", "ccc", "dddd"];
      for (const [i, name] of names.entries()) catalog.setService(name, [instance(i), instance(i + 10)]);
      const socket = createSocket("udp4");
      const answered = new Map<number, Message>();
      socket.on("message", (bytes) => {
        const message = decodeMessage(bytes);
        answered.set(message.id, message);
      });
      const kinds = names.flatMap((name) => [typeNumbers.A, typeNumbers.SRV].map((type) => ({ name, type })));
      const asked = Array.from({ length: 400 }, (_, id) => ({
        id,
        ...(kinds[id % kinds.length] as (typeof kinds)[0]),
      }));
      const answers = () => {
        for (const { id, name, type } of asked) {
          if (answered.has(id)) continue;
          socket.send(encodeMessage({ ...query(`${name}.service.consul`, type), id }), port, "127.0.0.1");
        }
        return answered.size;
      };
      await expect.poll(answers).toBe(asked.length);
      socket.close();
      for (const { id, name, type } of asked) {
        const message = answered.get(id);
        expect(message?.questions).toEqual([{ name: `${name}.service.consul`, type, class: 1 }]);
        expect(message?.answers).toHaveLength(2);
      }
    },
    30_000,
  );
});

describe("cookies", () => {
  test.each(udpModes)("are created, accepted, and required if configured (%s)", async (udpMode) => {
    const { port } = await start({ udp: udpMode, cookies: { required: true } });
    const asked = (cookie: readonly number[] | Uint8Array) => ({
      ...query("web.service.consul", typeNumbers.A),
      edns: {
        udpBytes: 1232,
        version: 0,
        dnssecOk: false,
        options: [{ code: 10, data: Uint8Array.from(cookie) }],
      },
    });
    const first = (await udp(port, asked([1, 2, 3, 4, 5, 6, 7, 8]))).message;
    expect(first.rcode).toBe(rcodes.BADCOOKIE);
    const given = first.edns?.options[0]?.data ?? [];
    expect([...given.slice(0, 8)]).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
    for (let i = 0; i < 3; i++) {
      const { message } = await udp(port, asked(given));
      expect(message).toMatchObject({
        rcode: rcodes.NOERROR,
        edns: { options: [{ code: 10, data: given }] },
      });
      expect(message.answers).toHaveLength(2);
    }
    const wrong = [...given.slice(0, 23), (given[23] ?? 0) ^ 1];
    expect((await udp(port, asked(wrong))).message.rcode).toBe(rcodes.BADCOOKIE);
    expect((await udp(port, asked([1, 2, 3]))).message.rcode).toBe(rcodes.FORMERR);
    expect((await udp(port, { ...asked(given), questions: [] })).message.rcode).toBe(rcodes.NOERROR);
    expect((await udp(port, query("web.service.consul", typeNumbers.A))).message.answers).toHaveLength(2);
  });

  test.each(udpModes)("are understood by kdig (%s)", async (udpMode) => {
    const { port } = await start({ udp: udpMode });
    expect(await kdig(port, "web.service.consul", "A", "+cookie")).toMatch(/COOKIE: [0-9a-f]{48}/i);
  });
});

describe("hostile clients", () => {
  test.each(udpModes)(
    "bytes that are not a query get FORMERR or no reply, and the server keeps running (%s)",
    async (udpMode) => {
      const { port, ask } = await start({ udp: udpMode });
      const garbage = Buffer.concat([
        Buffer.from([7, 7, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0]),
        Buffer.alloc(20, 0xc0),
      ]);
      expect((await udp(port, garbage)).message).toMatchObject({ id: 0x0707, rcode: rcodes.FORMERR });
      const socket = createSocket("udp4");
      for (const bytes of [[], [1], new Array(12).fill(0xff)])
        socket.send(Buffer.from(bytes), port, "127.0.0.1");
      expect((await ask("web.service.consul", "A")).answers).toHaveLength(2);
      socket.close();
    },
  );

  test("a TCP client that only sends single bytes is disconnected", async () => {
    const { port } = await start({ limits: { tcpIdleTimeoutMs: 150 } });
    const socket = connect(port, "127.0.0.1");
    const drip = setInterval(() => socket.write(Buffer.from([0x0f])), 20);
    await closed(socket);
    clearInterval(drip);
  });

  test.each([{ tcpConnectionsMax: 2 }])(
    "an oversized TCP query and connections beyond %j are dropped",
    async (limits) => {
      const { port, server } = await start({ limits });
      const first = connect(port, "127.0.0.1");
      first.write(Buffer.from([0xff, 0xff]));
      await closed(first);
      const kept = [connect(port, "127.0.0.1"), connect(port, "127.0.0.1")];
      await Promise.all(kept.map((socket) => once(socket, "connect")));
      const third = connect(port, "127.0.0.1");
      await closed(third);
      expect(server.stats().dropped).toBe(2);
      for (const socket of kept) socket.destroy();
    },
  );

  test("a TCP connection of another client closes the oldest one of the client that has all", async () => {
    const { port } = await start({ limits: { tcpConnectionsMax: 2 } });
    const open = async (localAddress: string) => {
      const socket = connect({ port, host: "127.0.0.1", localAddress });
      onTestFinished(() => void socket.destroy());
      await once(socket, "connect");
      return socket;
    };
    const ended = closed(await open("127.0.0.1"));
    await open("127.0.0.1");
    const other = await open("127.0.0.2");
    other.write(frame(encodeMessage(emptyMessage)));
    await Promise.all([ended, once(other, "data")]);
  });

  test("many queries on one TCP connection are all answered, a few at a time", async () => {
    const { port } = await start({ limits: { tcpInflightPerConnectionMax: 4 } });
    const socket = connect(port, "127.0.0.1");
    const frames = new FrameReader(65535);
    const ids = new Set<number>();
    const done = new Promise<void>((resolve) =>
      socket.on("data", (chunk: Buffer) => {
        for (const message of frames.push(chunk) ?? []) ids.add(decodeMessage(message).id);
        if (ids.size === 1000) resolve();
      }),
    );
    const flood = Array.from({ length: 1000 }, (_, id) =>
      frame(encodeMessage({ ...query("web.service.consul", typeNumbers.A), id })),
    );
    socket.end(Buffer.concat(flood));
    await done;
    socket.destroy();
  });
});

describe("catalog", () => {
  test.each(udpModes)("a reader that fails or never returns causes SERVFAIL (%s)", async (udpMode) => {
    const { ask, catalog } = await start({ udp: udpMode, limits: { replyTimeoutMs: 100 } });
    catalog.service = (() => Promise.reject(new Error("no server"))) as never;
    expect((await ask("web.service.consul", "A")).rcode).toBe(rcodes.SERVFAIL);
    catalog.service = (() => new Promise(() => {})) as never;
    expect((await ask("other.service.consul", "A")).rcode).toBe(rcodes.SERVFAIL);
  });

  test.each(udpModes)(
    "data while disconnected is marked with its age, with a TTL of at most 30 s (%s)",
    async (udpMode) => {
      let since: number | undefined;
      const catalog = new MemoryCatalog();
      let notify: (change: { readonly kind: "all" }) => void = () => {};
      const onChange: CatalogReader["onChange"] = (listener) => {
        notify = listener;
        return () => {};
      };
      Object.assign(catalog, { onChange, staleSinceMs: () => since });
      const { port, server } = await start({ udp: udpMode, catalog, ttl: { serviceSeconds: { "*": 300 } } });
      const edns = { udpBytes: 1232, version: 0, dnssecOk: false, options: [] };
      const asked = { ...query("web.service.consul", typeNumbers.A), edns };
      const turn = (to: number | undefined) => {
        since = to;
        catalog.setService("web", [instance(1)]);
        notify({ kind: "all" });
      };
      turn(undefined);
      for (const [to, seconds] of [
        [1_600_000_000_000, 30],
        [undefined, 300],
      ] as const) {
        turn(to);
        for (let i = 0; i < 4; i++) {
          const { message } = await udp(port, asked);
          expect(message.answers).toMatchObject([{ ttlSeconds: seconds }]);
          const [notice] = message.edns?.options ?? [];
          const text = notice && Buffer.from(notice.data).toString("latin1");
          expect(text).toBe(to === undefined ? undefined : "\u0000\u0003as of 2020-09-13T12:26:40.000Z");
        }
        const no = await udp(port, { ...query("none.service.consul", typeNumbers.A), edns });
        expect(no.message.edns?.options[0]?.data[1]).toBe(to === undefined ? undefined : 19);
      }
      expect(server.stats().ready).toBeGreaterThan(2);
    },
  );

  test.each(udpModes)("a change is visible in the next answer (%s)", async (udpMode) => {
    const { port, catalog, server } = await start({ udp: udpMode });
    const asked = query("web.service.consul", typeNumbers.A);
    for (let i = 1; i <= 150; i++) {
      catalog.setService("web", [instance(i)]);
      for (let again = 0; again < 3; again++) {
        const { message } = await udp(port, asked);
        expect(message.answers.map(({ data }) => data)).toEqual([{ kind: "A", address: `10.1.0.${i}` }]);
      }
    }
    catalog.setService("web", undefined);
    expect((await udp(port, asked)).message.rcode).toBe(rcodes.NXDOMAIN);
    expect(server.stats().ready).toBeGreaterThan(150);
    expect(server.stats().udp).toBe(451);
    expect(server.durations.count).toBe(451 - server.stats().ready);
    if (udpMode === "worker") expect(server.stats().readyInThreads).toBeGreaterThan(150);
  });

  test("the reply comes from the queried address, on each of several", async () => {
    const other = parseIp("127.0.0.2");
    const six = parseIp("::1");
    const catalog = new MemoryCatalog();
    catalog.setService("web", [instance(1)]);
    const server = dnsServer({
      catalog,
      listen: [loopback, other, six].map((address) => ({ address, port: 0 })),
    });
    onTestFinished(() => server.stop());
    for (const { address, port } of await server.start()) {
      for (const tcp of [false, false, true]) {
        const reply = await queryDns({ server: address, port, name: "web.service.consul", type: "A", tcp });
        expect(reply.answers).toHaveLength(1);
      }
      const { ready } = server.stats();
      await expect
        .poll(async () => {
          await queryDns({ server: address, port, name: "web.service.consul", type: "A" });
          return server.stats().ready;
        })
        .toBeGreaterThan(ready);
    }
  });

  test("a thread on demand takes over without losing a query, and the port is never shared", async () => {
    const { port, server } = await start({ udp: "worker on demand", clock: new ManualClock() });
    const other = createSocket({ type: "udp4", reuseAddr: true }).bind(port, loopback);
    await expect(once(other, "listening")).rejects.toMatchObject({ code: "EADDRINUSE" });
    other.close();
    let asked = 0;
    for (; server.stats().readyInThreads === 0 && asked < 100_000; asked++) {
      const { message } = await udp(port, query("web.service.consul", typeNumbers.A));
      expect(message.answers).toHaveLength(2);
    }
    expect(server.stats().readyInThreads).toBeGreaterThan(0);
    await expect.poll(() => server.stats().udp).toBe(asked);
  });

  test.each(udpModes)("a port in use is reported (%s)", async (udpMode) => {
    const { port, catalog } = await start({ udp: udpMode });
    const second = dnsServer({ listen: [{ address: loopback, port }], catalog, udp: "main" });
    await expect(second.start()).rejects.toMatchObject({
      code: "DNS_LISTEN_FAILED",
      message: expect.stringContaining("ss -lnptu"),
    });
  });
});

/** Resolves also when the peer resets the connection. */
function closed(socket: Socket): Promise<void> {
  socket.on("error", () => {});
  return new Promise((resolve) => socket.once("close", () => resolve()));
}

function query(name: string, type: number): Message {
  return { ...emptyMessage, id: 99, recursionDesired: true, questions: [{ name, type, class: 1 }] };
}

async function udp(port: number, asked: Message | Uint8Array) {
  const socket = createSocket("udp4");
  const answered = once(socket, "message");
  socket.send(asked instanceof Uint8Array ? asked : encodeMessage(asked), port, "127.0.0.1");
  const [bytes] = (await answered) as [Buffer];
  socket.close();
  return { bytes, message: decodeMessage(bytes) };
}
