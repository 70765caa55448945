/**
 * Resolvers on this host that forward to us while we forward to them. Each simulates a program: it waits for one answer
 * per question, creates new questions or passes them on, and may know a second server.
 */
import { execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeAll, describe, expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { MemoryCatalog } from "../../test/fakes/memory-catalog.ts";
import { suiteDirectory } from "../../test/fixtures/directory.ts";
import { answers } from "../../test/fixtures/name-server.ts";
import { requireSandbox } from "../../test/world.ts";
import { exchangeUdp, type NameServer } from "../client/exchange.ts";
import { dnsServer, LoopWatch, queryDns } from "../index.ts";
import { decodeMessage } from "../wire/decode.ts";
import { encodeMessage } from "../wire/encode.ts";
import type { Message } from "../wire/message.ts";
import { rcodes } from "../wire/numbers.ts";

const gateway = "10.72.0.1";
beforeAll(() => {
  requireSandbox();
  execFileSync("ip", ["address", "add", gateway, "dev", "lo"]);
});
const stops: (() => unknown)[] = [];
afterEach(async () => {
  for (const stop of stops.splice(0)) await stop();
});

/** Servers wait longer than clients, so only loop detection can end a question that comes back. */
const clientTimeoutMs = 60_000;
const serverTimeoutMs = 600_000;

interface Host {
  /** The address on which our server listens, set once it does. */
  readonly us: { port: number };
}

interface Manner {
  /** Asked when our server fails. */
  readonly second?: NameServer;
  /**
   * Passes questions on with their options, as dnsmasq and CoreDNS do; systemd-resolved and unbound create new ones.
   */
  readonly passesOn?: boolean;
}

async function serve(answer: (query: Message) => Promise<Message>, address = "127.0.0.1", port = 0) {
  const socket = createSocket("udp4");
  let isOpen = true;
  socket.on("message", (bytes, from) => {
    const query = decodeMessage(bytes);
    const reply = (message: Message) => {
      if (isOpen) socket.send(encodeMessage({ ...message, id: query.id }), from.port, from.address);
    };
    answer(query).then(reply, () => undefined);
  });
  socket.bind(port, address);
  await once(socket, "listening");
  stops.push(() => {
    isOpen = false;
    socket.close();
  });
  return { address, port: socket.address().port };
}

/** Forwards every name to our server. Concurrent equal questions share one answer. */
function resolver(host: Host, { second, passesOn = false }: Manner = {}, address?: string, port?: number) {
  const pending = new Map<string, Promise<Message>>();
  const options = { clock: systemClock, timeoutMs: serverTimeoutMs };
  const resolve = async ({ edns, ...plain }: Message): Promise<Message> => {
    const query = passesOn && edns ? { ...plain, edns } : plain;
    const first = await exchangeUdp({ address: "127.0.0.1", port: host.us.port }, query, options);
    const isGood = first.rcode === rcodes.NOERROR || first.rcode === rcodes.NXDOMAIN;
    return isGood || !second ? first : exchangeUdp(second, query, options);
  };
  return serve(
    (query) => {
      const key = `${query.questions[0]?.name.toLowerCase()} ${query.questions[0]?.type}`;
      const work = pending.get(key) ?? resolve(query).finally(() => pending.delete(key));
      pending.set(key, work);
      return work;
    },
    address,
    port,
  );
}

async function start(host: Host, forward: object, watch = new LoopWatch()) {
  const catalog = new MemoryCatalog();
  const node = { node: "n", nodeUp: true, nodeAddresses: [parseIp("10.1.0.1")], port: 1, tags: [] };
  catalog.setService("web", [{ ...node, status: "passing" }]);
  const listen = ["127.0.0.1", gateway].map((address) => ({ address: parseIp(address), port: 0 }));
  const allowed = () => true;
  const limits = { forwardTimeoutMs: serverTimeoutMs, replyTimeoutMs: serverTimeoutMs };
  const dns = dnsServer({ listen, limits, catalog, udp: "main", forward: { watch, allowed, ...forward } });
  const endpoints = await dns.start();
  stops.push(() => dns.stop());
  host.us.port ||= endpoints[0]?.port ?? 0;
  /** A client with the gateway's address is not a resolver on this host, just like a container. */
  const ask = async (name: string, from: "host" | "container" = "container") => {
    const endpoint = endpoints[from === "host" ? 0 : 1];
    const { rcode, answers: found } = await queryDns({
      server: endpoint?.address ?? "",
      port: endpoint?.port ?? 0,
      name,
      type: "A",
      timeoutMs: clientTimeoutMs,
    });
    return [rcode, ...found.map(({ data }) => (data.kind === "A" ? data.address : data.kind))];
  };
  return { ask, dns };
}

describe("a resolver that forwards every name to us", () => {
  test("does not delay failures: a name that no other server knows fails at once", async () => {
    const host = { us: { port: 0 } };
    const { ask, dns } = await start(host, { servers: [await resolver(host)] });
    expect(await ask("a.example")).toEqual([rcodes.SERVFAIL]);
    expect(await ask("b.example", "host")).toEqual([rcodes.REFUSED]);
    expect(await ask("web.service.consul")).toEqual([rcodes.NOERROR, "10.1.0.1"]);
    expect(dns.stats().forward.upstreams).toMatchObject([{ loops: true }]);
  });

  test("does not delay the clients of that resolver", async () => {
    const host = { us: { port: 0 } };
    const server = await resolver(host);
    await start(host, { servers: [server] });
    for (const name of ["a.example", "b.example"]) {
      const reply = await queryDns({
        server: "127.0.0.1",
        port: server.port,
        name,
        type: "A",
        timeoutMs: clientTimeoutMs,
      });
      expect(reply.rcode).toBe(rcodes.REFUSED);
    }
  });

  test("does not stop musl from using its search list", async () => {
    const host = { us: { port: 0 } };
    const { ask } = await start(host, { servers: [await resolver(host)] });
    expect(await ask("web.service.consul.corp.example")).toEqual([rcodes.NXDOMAIN]);
    expect(await ask("none.service.consul.corp.example")).toEqual([rcodes.SERVFAIL]);
    expect(await ask("consul.corp.example")).toEqual([rcodes.SERVFAIL]);
  });

  test.each([
    ["writes questions anew", false],
    ["passes them on", true],
  ])("is still asked if it knows a second server (%s)", async (_what, passesOn) => {
    const host = { us: { port: 0 } };
    const second = await serve(async (query) => answers("192.0.2.2")(query));
    const { ask } = await start(host, { servers: [await resolver(host, { second, passesOn })] });
    for (const name of ["a.example", "b.example"])
      expect(await ask(name)).toEqual([rcodes.NOERROR, "192.0.2.2"]);
  });

  test("is detected by all servers of the process", async () => {
    const host = { us: { port: 0 } };
    const watch = new LoopWatch();
    const servers = [await resolver(host)];
    await start(host, { servers }, watch);
    const containers = await start(host, { servers }, watch);
    expect(await containers.ask("a.example")).toEqual([rcodes.SERVFAIL]);
  });
});

describe("the files of the host", () => {
  const directory = suiteDirectory();
  const write = (name: string, text: string) => {
    writeFileSync(join(directory, name), text);
    return join(directory, name);
  };
  const says = (ip: string) => async (query: Message) => answers(ip)(query);

  test("are read again at runtime, and answers of the previous servers are dropped", async () => {
    await serve(says("192.0.2.1"), "127.0.0.11", 53);
    await serve(says("192.0.2.2"), "127.0.0.12", 53);
    const host = { us: { port: 0 } };
    const { ask } = await start(host, { resolvConf: write("followed", ""), uplinkConfs: [] });
    expect(await ask("a.example")).toEqual([rcodes.SERVFAIL]);
    write("followed", "nameserver 127.0.0.11\n");
    await expect.poll(() => ask("a.example")).toEqual([rcodes.NOERROR, "192.0.2.1"]);
    write("followed", "nameserver 127.0.0.12\n");
    await expect.poll(() => ask("a.example")).toEqual([rcodes.NOERROR, "192.0.2.2"]);
  });

  test("provide the servers behind a resolver that forwards to us, but not behind any other", async () => {
    const host = { us: { port: 0 } };
    await resolver(host, {}, "127.0.0.53", 53);
    await serve(says("192.0.2.3"), "127.0.0.54", 53);
    await serve(says("192.0.2.4"), "127.0.0.13", 53);
    const uplinkConfs = [join(directory, "none"), write("uplinks", "nameserver 127.0.0.13\n")];
    const circle = await start(host, { resolvConf: write("circle", "nameserver 127.0.0.53\n"), uplinkConfs });
    for (const name of ["a.example", "b.example"])
      expect(await circle.ask(name)).toEqual([rcodes.NOERROR, "192.0.2.4"]);
    const straight = await start(host, {
      resolvConf: write("straight", "nameserver 127.0.0.54\n"),
      uplinkConfs,
    });
    expect(await straight.ask("a.example")).toEqual([rcodes.NOERROR, "192.0.2.3"]);
  });
});
