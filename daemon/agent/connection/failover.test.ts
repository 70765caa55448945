/** Requests at an agent that changes servers: first over real gRPC, then under each order of events. */
import { describe, expect, onTestFinished, test } from "vitest";
import type { ApiHandler, ApiRequest } from "../../../api/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { controlClientLimits, fixedServers, type ServerWelcome } from "../../../control/index.ts";
import { TestFabric } from "../../../test/control/fabric.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { until } from "../../../test/fixtures/api.ts";
import { forwardTo, serveForwarded } from "../../process/http/forwarding.ts";
import { Failover } from "./failover.ts";

const lost = new FabricError("CONTROL_UNAVAILABLE", "forward: the connection is lost");

function request(line: string, more: Partial<ApiRequest> = {}): ApiRequest {
  const [method = "", target = ""] = line.split(" ");
  return { method, target, headers: {}, body: new Uint8Array(0), ...more };
}

test("when a server stops, the next one answers all requests except the write that was in flight", async () => {
  const fabric = new TestFabric();
  onTestFinished(() => fabric.close());
  const serve = (api: ApiHandler) => fabric.server({ http: serveForwarded(api) });
  const seen = { first: [] as string[], second: [] as string[] };
  const first = await serve(({ target }) => {
    seen.first.push(target);
    return new Promise(() => undefined);
  });
  const second = await serve(async ({ target }) => {
    seen.second.push(target);
    return { status: 200, headers: {}, body: "" };
  });
  const servers = [first.address, second.address];
  const failover = new Failover(fixedServers(servers), fabric.clock);
  const { client } = fabric.agent(servers, {
    limits: { hedgeMs: 600_000 },
    log: (event) => failover.follow(event),
  });
  await until(() => client.state.connected);
  const forward = failover.around(forwardTo(client));
  const send = (line: string, more?: Partial<ApiRequest>) =>
    forward(request(line, more)).then(
      ({ status }) => status,
      ({ code }: FabricError) => code,
    );
  const outcomes = [send("GET /read"), send("GET /list", { wantsStream: true }), send("PUT /sent")];
  client.onState(({ connected }) => connected || outcomes.push(send("PUT /held")));
  await until(() => seen.first.length === 3);
  await first.close();
  await until(() => outcomes.length === 4);
  expect(await Promise.all(outcomes)).toEqual([200, 200, "CONTROL_UNAVAILABLE", 200]);
  expect(seen.second.toSorted()).toEqual(["/held", "/list", "/read"]);
});

/** An agent that is connected to a server which never answers. */
function agent(servers = ["a", "b"]) {
  const clock = new ManualClock();
  const failover = new Failover(fixedServers(servers), clock);
  const sent: ApiRequest[] = [];
  const failures: string[] = [];
  let connection: PromiseWithResolvers<never> | undefined;
  const forward = failover.around(async (each) => {
    if (!connection) throw lost;
    sent.push(each);
    return connection.promise;
  });
  const connect = () => {
    connection = Promise.withResolvers();
    connection.promise.catch(() => undefined);
    failover.follow({ kind: "connected", address: "a", welcome: {} as ServerWelcome });
    return clock.advance(0);
  };
  const failCalls = () => connection?.reject(lost);
  void connect();
  return {
    clock,
    sent,
    failures,
    connect,
    failCalls,
    send(line: string, more?: Partial<ApiRequest>) {
      forward(request(line, more)).catch(() => failures.push(line));
      return clock.advance(0);
    },
    lose() {
      failCalls();
      connection = undefined;
      failover.follow({ kind: "disconnected", address: "a", error: lost });
      return clock.advance(0);
    },
    refuse(address: string) {
      failover.follow({ kind: "refused", address, error: lost });
      return clock.advance(0);
    },
  };
}

describe("a request after the loss of the connection", () => {
  test("waits until failoverHoldMs after the loss, and later ones fail at once", async () => {
    const { clock, send, lose, failures } = agent();
    await lose();
    await clock.advance(controlClientLimits.failoverHoldMs - 1);
    await send("GET /early");
    expect(failures).toEqual([]);
    await clock.advance(1);
    await send("GET /late");
    expect(failures).toEqual(["GET /early", "GET /late"]);
  });

  test("fails as soon as every server has failed", async () => {
    const { send, lose, refuse, failures } = agent();
    await send("GET /sent");
    await lose();
    await send("GET /held");
    await refuse("b");
    await refuse("b");
    expect(failures).toEqual([]);
    await refuse("a");
    await send("GET /late");
    expect(failures.toSorted()).toEqual(["GET /held", "GET /late", "GET /sent"]);
  });

  test("fails at once if the agent knows no other server", async () => {
    const { send, lose, failures } = agent(["a"]);
    await lose();
    await send("GET /k");
    expect(failures).toEqual(["GET /k"]);
  });

  test("is never sent if its client leaves meanwhile", async () => {
    const { clock, send, lose, connect, sent, failures } = agent();
    const leaving = new AbortController();
    await lose();
    await send("PUT /k", { signal: leaving.signal });
    leaving.abort();
    await clock.advance(0);
    expect(failures).toEqual(["PUT /k"]);
    await connect();
    expect(sent).toEqual([]);
  });
});

test("a claim of addresses waits for the first welcome, also with one server, and is repeated at the next one", async () => {
  const clock = new ManualClock();
  const servers = ["a"];
  const failover = new Failover({ ...fixedServers([]), all: () => servers }, clock);
  const calls: PromiseWithResolvers<string>[] = [];
  const connect = (address: string) => {
    failover.follow({ kind: "connected", address, welcome: {} as ServerWelcome });
    return clock.advance(0);
  };
  failover.begin();
  const claim = failover.across(() => {
    const call = Promise.withResolvers<string>();
    calls.push(call);
    return call.promise;
  });
  await clock.advance(controlClientLimits.failoverHoldMs - 1);
  expect(calls).toHaveLength(0);
  await connect("a");
  servers.push("b");
  calls[0]?.reject(lost);
  failover.follow({ kind: "disconnected", address: "a", error: lost });
  await connect("b");
  calls[1]?.resolve("10.0.0.0/26");
  expect(await claim).toBe("10.0.0.0/26");
});

describe("a request in flight", () => {
  test("is repeated only once", async () => {
    const { send, lose, connect, sent, failures } = agent();
    await send("HEAD /k");
    await lose();
    await connect();
    await lose();
    await connect();
    expect([sent.length, failures]).toEqual([2, ["HEAD /k"]]);
  });

  test.each([
    ["/k?index=7&wait=5m", 20_000, []],
    ["/k?index=7&wait=5m", 1000, ["GET /k?index=7&wait=5m"]],
    ["/k?index=7&wait=30s", 20_000, ["GET /k?index=7&wait=30s"]],
    ["/k", 20_000, ["GET /k"]],
  ])("for %s, with servers that stop %i ms apart, has the failures %j", async (target, apartMs, expected) => {
    const { clock, send, lose, connect, sent, failures } = agent();
    await send(`GET ${target}`);
    for (let server = 0; server < 3; server++) {
      await clock.advance(apartMs);
      await lose();
      await connect();
    }
    expect(failures).toEqual(expected);
    if (expected.length === 0) expect(sent.at(-1)?.target).toBe("/k?wait=240000ms&index=7");
  });

  test("is not repeated if it fails while the connection lasts", async () => {
    const { clock, send, failCalls, sent, failures } = agent();
    await send("GET /k");
    failCalls();
    await clock.advance(0);
    expect([sent.length, failures]).toEqual([1, ["GET /k"]]);
  });

  test.each(["PUT /k", "POST /k", "DELETE /k"])("is not repeated if it is %s", async (line) => {
    const { send, lose, connect, sent, failures } = agent();
    await send(line);
    await lose();
    expect(failures).toEqual([line]);
    await connect();
    expect(sent).toHaveLength(1);
  });

  test.each([
    ["/k?index=7&wait=1m&filter=a%20b", "/k?wait=40000ms&index=7&filter=a%20b"],
    ["/k?recurse&index=7", "/k?wait=280000ms&recurse&index=7"],
    ["/k?index=7&wait=20s", "/k?wait=1ms&index=7"],
    ["/k?stale", "/k?stale"],
    ["/v1/heddle/wait", "/v1/heddle/wait?timeout=10000ms"],
    ["/v1/heddle/wait?all&timeout=1h", "/v1/heddle/wait?timeout=580000ms&all"],
  ])("for %s continues after 20 s as %s", async (before, target) => {
    const { clock, send, lose, connect, sent } = agent();
    await send(`GET ${before}`, { wantsStream: true });
    await clock.advance(20_000);
    await lose();
    await connect();
    expect(sent[1]).toMatchObject({ target, wantsStream: true });
  });
});
