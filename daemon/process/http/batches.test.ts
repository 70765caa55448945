/** Short requests through an agent, which share one call of real gRPC, or a link on TLS. */
import { buffer } from "node:stream/consumers";
import { connect } from "node:tls";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { systemClock } from "../../../base/clock/index.ts";
import { requestsBeforeLink } from "../../../control/agent/linked-batches.ts";
import { BatchLink, linkUnusedMs } from "../../../control/batch-link.ts";
import { batchedBytesMax } from "../../../control/http-batch.ts";
import { encodeBatchFrame } from "../../../control/http-batch-codec.ts";
import { AgentTrust, CertificateIssuer } from "../../../control/index.ts";
import { batchesProtocol } from "../../../control/trust/server-tls.ts";
import { balancer, type Relayed } from "../../../test/control/balancer.ts";
import { TestFabric } from "../../../test/control/fabric.ts";
import { collectDefects } from "../../../test/fakes/defects.ts";
import { pauselessClock } from "../../../test/fakes/pauseless-clock.ts";
import { until } from "../../../test/fixtures/api.ts";
import { testDirectory } from "../../../test/fixtures/directory.ts";
import { forwardTo, serveForwarded } from "./forwarding.ts";

/** The server returns the body of a request, or `/repeat/N` bytes in a stream. It holds `/wait` until it is cancelled. */
async function connected(serverLimits = {}, limits = {}) {
  let skippedMs = 0;
  const fabric = new TestFabric({
    ...pauselessClock,
    monotonicMs: () => pauselessClock.monotonicMs() + skippedMs,
  });
  onTestFinished(() => fabric.close());
  const waiting = new Set<object>();
  const http = serveForwarded(async (request) => {
    const { target, headers, body } = request;
    if (target === "/fail") throw new TypeError("secret");
    if (target.startsWith("/wait")) {
      waiting.add(request);
      await new Promise((resolve) => request.signal?.addEventListener("abort", resolve));
      waiting.delete(request);
    }
    const [, bytes] = /^\/repeat\/(\d+)/.exec(target) ?? [];
    const answered = {
      "X-Consul-Index": "7",
      "Set-Cookie": "no",
      "X-Heddle-Seen": Object.keys(headers).join(),
    };
    return { status: 201, headers: answered, body: bytes ? repeated(Number(bytes)) : body };
  });
  const issuer = new CertificateIssuer({ store: fabric.store, clock: systemClock });
  const addServer = () => fabric.server({ http, trust: issuer, limits: serverLimits });
  const server = await addServer();
  const front = await balancer(server.address);
  const node = fabric.identity();
  const trust = await AgentTrust.open({
    node: node.name,
    directory: testDirectory(),
    servers: [server.address],
    clock: systemClock,
    token: (await issuer.createToken({})).text,
  });
  onTestFinished(() => trust.close());
  const { client } = fabric.agent([front.address], { node, trust, limits });
  await until(() => client.state.connected);
  const ownCalls = vi.spyOn(client.http, "whole");
  const send = (target: string, text = "", more = {}) =>
    forwardTo(client)({ method: "PUT", target, headers: {}, body: Buffer.from(text), ...more });
  const echo = async (text: string) => Buffer.from((await send("/", text)).body as Uint8Array).toString();
  /** Sends requests until the agent begins a link, and returns its connection. */
  const beginLink = async () => {
    const count = front.connections.length;
    for (let sent = 0; sent < requestsBeforeLink; sent++) await send("/").catch(() => undefined);
    await until(() => front.connections.length > count);
    return front.connections[count] as Relayed;
  };
  const isCarriedBy = async (connection: Relayed) => {
    const { bytes } = connection;
    await send("/", "a".repeat(20_000)).catch(() => undefined);
    return connection.bytes - bytes >= 40_000;
  };
  const openLink = async () => {
    const link = await beginLink();
    await vi.waitUntil(() => isCarriedBy(link));
    return link;
  };
  /** The steps are too short for any other timeout. */
  const skip = async (ms: number, isDone = () => false) => {
    for (let left = ms; left > 0 && !isDone(); left -= 2000) {
      skippedMs += 2000;
      await until(() => (client.state.lastContactMs ?? 0) < 1000);
    }
  };
  const links = { front, beginLink, openLink, skip };
  return { server, addServer, issuer, trust, client, waiting, ownCalls, send, echo, ...links };
}

async function* repeated(bytes: number) {
  yield Buffer.alloc(bytes, "x");
}

describe.each(["call", "link"])("on a %s", (carrier) => {
  const carried: typeof connected = async (...limits) => {
    const setUp = await connected(...limits);
    // A link that cannot be opened leaves all requests to the call.
    if (carrier === "link") await setUp.openLink();
    else {
      setUp.front.target = "127.0.0.1:1";
      await setUp.beginLink();
      setUp.front.target = setUp.server.address;
    }
    return setUp;
  };

  test("each request gets its own answer, however long, while another one waits", async () => {
    const { waiting, ownCalls, send, echo } = await carried();
    send("/wait").catch(() => undefined);
    await until(() => waiting.size === 1);
    const texts = Array.from({ length: 500 }, (_, at) => `größe ${at}`);
    expect(await Promise.all(texts.map(echo))).toEqual(texts);
    expect(ownCalls).not.toHaveBeenCalled();
    // Together these exceed every window, so both sides must stop and continue.
    const long = Array.from({ length: 300 }, (_, at) =>
      String(at % 10).repeat(batchedBytesMax - 1 + (at % 3)),
    );
    expect((await Promise.all(long.map(echo))).every((text, at) => text === long[at])).toBe(true);
  });

  test("requests with long heads do not overflow a message together", async () => {
    const { send } = await carried();
    const responses = await Promise.all(Array.from({ length: 64 }, () => send(`/${"ä".repeat(70_000)}`)));
    expect(new Set(responses.map(({ status }) => status))).toEqual(new Set([201]));
  });

  test("only the listed headers pass, and those of the answer keep their case", async () => {
    const { send } = await carried();
    const { status, headers } = await send("/", "", { headers: { "x-consul-token": "t", cookie: "no" } });
    expect([status, headers]).toEqual([201, { "X-Consul-Index": "7", "X-Heddle-Seen": "x-consul-token" }]);
  });

  test("a long answer is collected by a call of its own, whole or as a stream", async () => {
    const { send } = await carried({ callsPerAgentMax: 1 });
    const whole = await send("/repeat/3000000");
    expect([whole.headers["X-Consul-Index"], (whole.body as Uint8Array).length]).toEqual(["7", 3_000_000]);
    const streamed = await send("/repeat/9000000", "", { wantsStream: true });
    expect((await buffer(streamed.body as AsyncIterable<Uint8Array>)).length).toBe(9_000_000);
  });

  test("a request counts at the server until its client leaves or its time is over", async () => {
    const { waiting, send, echo } = await carried({ callsPerAgentMax: 1 });
    const client = new AbortController();
    const waited = send("/wait", "", { signal: client.signal });
    await expect(echo("a")).rejects.toMatchObject({ code: "CONTROL_LIMIT" });
    client.abort(new Error("left"));
    await expect(waited).rejects.toThrow("left");
    await until(() => waiting.size === 0);
    expect(await echo("b")).toBe("b");

    const impatient = await carried({}, { httpTimeoutMs: 1 });
    await expect(impatient.send("/wait")).rejects.toMatchObject({ code: "CONTROL_TIMEOUT" });
    await until(() => impatient.waiting.size === 0);
  });

  test("the end of the connection ends the requests at both sides, and the next one serves again", async () => {
    const { client, waiting, send, echo } = await carried();
    const sent = [
      send("/wait", "", { method: "GET" }),
      send("/wait"),
      send("/wait", "x".repeat(batchedBytesMax)),
    ];
    await until(() => waiting.size === 3);
    client.rejoin();
    const failed = (text: RegExp) => ({ code: "CONTROL_UNAVAILABLE", message: expect.stringMatching(text) });
    const write = failed(/^forward PUT .wait: .*may have been applied/);
    const failures = await Promise.all(sent.map((each) => each.catch((error) => error)));
    expect(failures).toMatchObject([failed(/^forward GET .wait: .*try again$/), write, write]);
    await until(() => waiting.size === 0 && client.state.connected);
    expect(await echo("a")).toBe("a");
  });

  test("an unexpected failure ends only its own request, and only the server learns its cause", async () => {
    const defects = collectDefects();
    const { server, send, echo } = await carried();
    const [failure, other] = await Promise.all([send("/fail").catch((error) => error), echo("a")]);
    expect([failure.code, other]).toEqual(["CONTROL_INTERNAL", "a"]);
    expect(JSON.stringify(failure)).not.toContain("secret");
    expect(server.events).toContainEqual(expect.objectContaining({ error: new TypeError("secret") }));
    expect(defects).toHaveLength(1);
  });
});

describe("a link", () => {
  test("carries no blocking query", async () => {
    const { waiting, send, openLink } = await connected();
    const link = await openLink();
    const { bytes } = link;
    send("/wait?index=7", "", { method: "GET" }).catch(() => undefined);
    await until(() => waiting.size === 1);
    expect(link.bytes).toBe(bytes);
  });

  test("is not used if a load balancer leads it to another server", async () => {
    const { addServer, front, send, beginLink } = await connected();
    front.target = (await addServer()).address;
    const link = await beginLink();
    await until(() => link.isClosed);
    expect((await send("/repeat/3000000")).body).toHaveLength(3_000_000);
  });

  test("ends while it is unused, and returns with the requests", async () => {
    const { openLink, skip } = await connected({ heartbeatIntervalMs: 10 });
    const link = await openLink();
    await skip(2 * linkUnusedMs, () => link.isClosed);
    expect(link.isClosed).toBe(true);
    await openLink();
  });

  test("outlasts a slow request", async () => {
    const { waiting, send, openLink, skip } = await connected({ heartbeatIntervalMs: 10 });
    const link = await openLink();
    send("/wait").catch(() => undefined);
    await skip(2 * linkUnusedMs);
    expect([waiting.size, link.isClosed]).toEqual([1, false]);
  });

  test("that falls silent fails its own requests, and leaves the session and the next ones alone", async () => {
    const { client, send, echo, openLink, skip } = await connected({ heartbeatIntervalMs: 10 });
    const link = await openLink();
    const { sinceMs } = client.state;
    link.isSilent = true;
    const failure = send("/").catch((error) => error);
    await skip(linkUnusedMs, () => link.isClosed);
    expect(await failure).toMatchObject({ message: expect.stringContaining("may have been applied") });
    expect([await echo("a"), client.state.sinceMs]).toEqual(["a", sinceMs]);
  });

  test("ends when its node is revoked", async () => {
    const { issuer, client, openLink } = await connected();
    const link = await openLink();
    await issuer.revoke(client.node.name);
    await until(() => link.isClosed);
  });

  test("serves only the node of its certificate", async () => {
    const { server, trust, client } = await connected();
    const isAnswered = async (node: string, hasCertificate = true) => {
      const tls = hasCertificate ? await trust.credentials(server.address) : { rejectUnauthorized: false };
      const port = Number(server.address.split(":")[1]);
      const link = new BatchLink(
        connect({ host: "127.0.0.1", port, ...tls, ALPNProtocols: [batchesProtocol] }),
        1000,
        {},
      );
      const { promise, resolve } = Promise.withResolvers<boolean>();
      link.read({ message: () => resolve(true), ended: () => undefined, gone: () => resolve(false) });
      link.writeFrame(encodeBatchFrame(node, JSON.stringify([[1, 0, "GET", "/", {}, false]]), [], 0));
      return promise.finally(() => link.end());
    };
    const { name } = client.node;
    expect([await isAnswered(name), await isAnswered("other"), await isAnswered(name, false)]).toEqual([
      true,
      false,
      false,
    ]);
  });
});
