/** Tests the client with a scripted engine over a real socket. */
import { createServer, type RequestListener, type Server } from "node:http";
import { join } from "node:path";
import * as fc from "fast-check";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { testDirectory } from "../../../test/fixtures/directory.ts";
import { EngineClient, isEngineAbsent } from "./engine-client.ts";
import { parseEvent } from "./event.ts";
import { OutputFrames } from "./exec.ts";
import { itemsOf } from "./json-list.ts";

let directory: string;
let server: Server;
let answer: RequestListener;
let clock: ManualClock;
let client: EngineClient;
/** Headers of the engine's reply to /_ping. */
let pingHeaders: Record<string, string>;

beforeEach(async () => {
  directory = testDirectory();
  const socketPath = join(directory, "docker.sock");
  pingHeaders = {};
  server = createServer((request, response) => {
    if (request.url === "/_ping") response.writeHead(200, pingHeaders).end("OK");
    else answer(request, response);
  });
  await new Promise<void>((resolve) => server.listen(socketPath, resolve));
  const limits = { requestTimeoutMs: 200, bodyBytesMax: 1000 };
  clock = new ManualClock();
  client = new EngineClient({ socketPath, clock, limits });
});

afterEach(async () => {
  client.close();
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
});

const says =
  (body: string, status = 200): RequestListener =>
  (_request, response) =>
    void response.writeHead(status).end(body);

const event = (action: string, more: object = {}) =>
  JSON.stringify({ Type: "container", Action: action, Actor: { ID: "c1" }, timeNano: 2e9, ...more });

test.each([204, 304])("start() posts to the container and accepts status %i", async (status) => {
  const calls: string[] = [];
  answer = (request, response) => {
    calls.push(`${request.method} ${request.url}`);
    response.writeHead(status).end();
  };
  await client.start("c1");
  expect(calls).toEqual(["POST /containers/c1/start"]);
});

describe("the version of the API", () => {
  test("may be late for a request that waits, although a short one has failed for it", async () => {
    const pinged = new Promise((resolve) => server.removeAllListeners("request").once("request", resolve));
    const short = client.running().catch((error: unknown) => error);
    const patient = client.containers({}, new AbortController().signal);
    await pinged;
    server.on("request", says("[]"));
    await clock.advance(200);
    expect(await short).toMatchObject({ code: "DOCKER_ENGINE_UNREACHABLE" });
    expect(await patient).toEqual([]);
  });

  test.each([
    ["an old engine's", { "Api-Version": "1.41" }, "/v1.41/info"],
    ["the newest that is known to an engine of later", { "Api-Version": "1.99" }, "/v1.52/info"],
    ["none where the engine names none", {}, "/info"],
  ])("is %s", async (_name, headers, path) => {
    pingHeaders = headers;
    answer = (request, response) => says(JSON.stringify({ ID: request.url }))(request, response);
    expect(await client.id()).toBe(path);
  });

  test("is requested again after the engine was unreachable", async () => {
    pingHeaders = { "Api-Version": "1.41" };
    answer = (request) => void request.socket.destroy();
    await expect(client.id()).rejects.toMatchObject({ code: "DOCKER_ENGINE_UNREACHABLE" });
    pingHeaders = { "Api-Version": "1.44" };
    answer = (request, response) => says(JSON.stringify({ ID: request.url }))(request, response);
    expect(await client.id()).toBe("/v1.44/info");
  });

  test("identifies podman, which has no permanent id", async () => {
    pingHeaders = { "Api-Version": "1.41", "Libpod-Api-Version": "4.3.1" };
    answer = says('{"ID":"another each time","DockerRootDir":"/var/lib/containers/storage"}');
    expect(await client.id()).toBe("podman:/var/lib/containers/storage");
  });
});

describe("a reply", () => {
  test("is reduced to the required fields", async () => {
    answer = says('{"ID":"E"}');
    expect(await client.id()).toBe("E");
    answer = says('[{"Id":"a"},{"Id":"b"},{"Id":7},null]');
    expect(await client.running()).toEqual(["a", "b"]);
  });

  test("that is a list may be longer than any other, because only its entries are limited", async () => {
    const entries = Array.from({ length: 100 }, (_, at) => ({ Id: `c${at}`, State: "exited" }));
    answer = says(JSON.stringify(entries));
    expect(await client.containers({}, new AbortController().signal)).toHaveLength(100);
    expect(await client.exited()).toHaveLength(100);
  });

  test.each([
    ["has a huge entry", `[{"Id":"${"x".repeat(2000)}"}]`],
    ["ends early", '[{"Id":"a"},'],
    ["ends after a comma", '[{"Id":"a"},]'],
    ["has more after its end", "[][]"],
    ["is empty", ""],
  ])("that should be a list and %s is an error, and no sign of a missing engine", async (_name, body) => {
    answer = says(body);
    const error = await client.running().catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ code: "DOCKER_ENGINE_ANSWER" });
    expect(isEngineAbsent(error)).toBe(false);
  });

  test("that is a list has the same items for any chunks", async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(fc.jsonValue()), fc.integer({ min: 1, max: 9 }), async (items, size) => {
        const bytes = Buffer.from(JSON.stringify(items, undefined, size % 2));
        async function* chunks() {
          for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
        }
        expect(await Array.fromAsync(itemsOf(chunks(), bytes.length, Error))).toEqual(JSON.parse(`${bytes}`));
      }),
    );
  });

  test("with status 404 means that there is no such container", async () => {
    answer = says("{}", 404);
    expect(await client.inspect("x")).toBeUndefined();
  });

  test.each([
    ["no JSON", says("hello")],
    ["no id in it", says("{}")],
    ["an error", says("{}", 500)],
    ["too long", says(`{"ID":"${"x".repeat(2000)}"}`)],
  ])("that is %s is an error with a code", async (_name, listener) => {
    answer = listener;
    await expect(client.id()).rejects.toMatchObject({ code: "DOCKER_ENGINE_ANSWER" });
  });

  describe("about networks", () => {
    const inspected = {
      Id: "n1",
      Driver: "heddle",
      IPAM: { Driver: "heddle", Config: [{ Gateway: "10.1.0.1", AuxiliaryAddresses: { r: "10.1.0.2" } }] },
      Containers: { c1: { EndpointID: "e1", IPv4Address: "10.1.0.5/16", IPv6Address: "" } },
    };
    const listed = [
      { ...inspected, Containers: null },
      { Id: "n2", Driver: "bridge", IPAM: { Driver: "default", Config: null } },
    ];
    const answers = (bodies: Readonly<Record<string, unknown>>): RequestListener => {
      return (request, response) => {
        const body = bodies[request.url ?? ""];
        says(JSON.stringify(body ?? {}), body === undefined ? 404 : 200)(request, response);
      };
    };

    test("lists the endpoints in a driver's networks, and the addresses in use", async () => {
      answer = answers({ "/networks": listed, "/networks/n1": inspected });
      expect(await client.networks("heddle")).toEqual([
        {
          id: "n1",
          driver: "heddle",
          ipamDriver: "heddle",
          endpoints: ["e1"],
          containers: { e1: "c1" },
          addresses: ["10.1.0.1", "10.1.0.2", "10.1.0.5"],
        },
      ]);
    });

    test("skips one that was removed meanwhile", async () => {
      answer = answers({ "/networks": listed });
      expect(await client.networks("heddle")).toEqual([]);
    });

    test.each([
      ["is not a list", {}],
      ["has an entry that is not a network", [...listed, { Id: "n3" }]],
    ])("that %s is an error, as nobody may conclude from it what is gone", async (_name, body) => {
      answer = answers({ "/networks": body, "/networks/n1": inspected });
      await expect(client.networks("heddle")).rejects.toMatchObject({ code: "DOCKER_ENGINE_ANSWER" });
    });
  });

  test("that is missing or incomplete causes a timeout", async () => {
    answer = () => void clock.advance(200);
    await expect(client.id()).rejects.toMatchObject({ code: "DOCKER_ENGINE_UNREACHABLE" });
    answer = (_request, response) =>
      void response.writeHead(200).write('{"ID":', () => setTimeout(() => void clock.advance(200), 20));
    await expect(client.id()).rejects.toMatchObject({ code: "DOCKER_ENGINE_UNREACHABLE" });
  });

  test("from a missing engine is an error with a code", async () => {
    const nobody = new EngineClient({ socketPath: join(directory, "none.sock"), clock });
    await expect(nobody.id()).rejects.toMatchObject({ code: "DOCKER_ENGINE_UNREACHABLE" });
    expect(await nobody.id().catch(isEngineAbsent)).toBe(true);
  });
});

describe("the event stream", () => {
  async function collect(signal = new AbortController().signal) {
    const actions: string[] = [];
    try {
      for await (const { action } of await client.events(0, signal)) actions.push(action);
      return { actions, error: undefined };
    } catch (error) {
      return { actions, error: (error as { code?: string }).code };
    }
  }

  test("yields each event, and fails when the engine ends it", async () => {
    answer = says(`${event("start")}\n${event("die")}\n`);
    expect(await collect()).toEqual({ actions: ["start", "die"], error: "DOCKER_ENGINE_UNREACHABLE" });
  });

  test("skips unreadable lines", async () => {
    answer = says(`hello\n{}\n${event("pull", { Type: "image" })}\n${event("start")}\n`);
    expect((await collect()).actions).toEqual(["start"]);
  });

  test("fails at a line that is too long", async () => {
    answer = says(`${event("start")}\n${event("x".repeat(2000))}\n`);
    expect(await collect()).toEqual({ actions: ["start"], error: "DOCKER_ENGINE_ANSWER" });
  });

  test("is not subject to the request timeout, and ends without an error when aborted", async () => {
    const stop = new AbortController();
    let send = () => {};
    answer = (_request, response) => {
      response.writeHead(200).flushHeaders();
      send = () => void response.write(`${event("start")}\n`);
    };
    const events = await client.events(0, stop.signal);
    await clock.advance(1000);
    send();
    const actions: string[] = [];
    for await (const { action } of events) {
      actions.push(action);
      stop.abort();
    }
    expect(actions).toEqual(["start"]);
  });

  test("requests the relevant events from a given time on", async () => {
    let asked = new URL("http://none/");
    answer = (request, response) => {
      asked = new URL(request.url ?? "", "http://docker");
      response.writeHead(200).end();
    };
    await client.events(1500.5, new AbortController().signal);
    expect(asked.searchParams.get("since")).toBe("1.500500000");
    expect(JSON.parse(asked.searchParams.get("filters") ?? "")).toMatchObject({
      type: ["container", "network"],
    });
  });
});

describe("an event", () => {
  test("contains the action, the container and the time", () => {
    const kill = event("kill", { Actor: { ID: "c1", Attributes: { signal: "15" } } });
    expect(parseEvent(kill)).toEqual({ containerId: "c1", action: "kill", signal: 15, atMs: 2000 });
    const joined = event("connect", {
      Type: "network",
      Actor: { ID: "n1", Attributes: { container: "c2" } },
    });
    expect(parseEvent(joined)).toEqual({ containerId: "c2", action: "connect", networkId: "n1", atMs: 2000 });
  });

  test("of podman has Docker's name", () => {
    expect(["died", "remove", "start"].map((action) => parseEvent(event(action))?.action)).toEqual([
      "die",
      "destroy",
      "start",
    ]);
  });

  test("never causes an error, for any line", async () => {
    await fc.assert(fc.property(fc.oneof(fc.string(), fc.json()), (line) => void parseEvent(line)));
  });
});

describe("a program in a container", () => {
  const frame = (stream: number, text: string) => {
    const head = Buffer.alloc(8);
    head[0] = stream;
    head.writeUInt32BE(Buffer.byteLength(text), 4);
    return Buffer.concat([head, Buffer.from(text)]);
  };

  test("is created, run and queried for its exit status; both outputs are read", async () => {
    const seen: string[] = [];
    answer = (request, response) => {
      const chunks: Buffer[] = [];
      request.on("data", (chunk: Buffer) => chunks.push(chunk));
      request.on("end", () => {
        seen.push(`${request.method} ${request.url} ${Buffer.concat(chunks).toString()}`);
        if (request.url === "/containers/web/exec") response.writeHead(201).end('{"Id":"e1"}');
        else if (request.url === "/exec/e1/start")
          response.end(Buffer.concat([frame(1, "out"), frame(2, "err")]));
        else response.end('{"ExitCode":3,"Running":false}');
      });
    };
    const output: Buffer[] = [];
    const options = {
      signal: AbortSignal.timeout(5000),
      onOutput: (bytes: Buffer) => void output.push(bytes),
    };
    expect(await client.exec("web", ["test", "-e", "/ok"], options)).toEqual({ exitCode: 3 });
    expect(Buffer.concat(output).toString()).toBe("outerr");
    expect(seen).toEqual([
      'POST /containers/web/exec {"AttachStdout":true,"AttachStderr":true,"Cmd":["test","-e","/ok"]}',
      'POST /exec/e1/start {"Detach":false,"Tty":false}',
      "GET /exec/e1/json ",
    ]);
  });

  test("in a missing container is an error", async () => {
    answer = says('{"message":"No such container"}', 404);
    const options = { signal: AbortSignal.timeout(5000), onOutput: () => undefined };
    await expect(client.exec("gone", ["true"], options)).rejects.toMatchObject({
      code: "DOCKER_ENGINE_ANSWER",
    });
  });

  test("stops being awaited when its signal aborts", async () => {
    answer = (request, response) => {
      if (request.url?.endsWith("/exec")) response.writeHead(201).end('{"Id":"e1"}');
      else response.write(frame(1, "on and on"));
    };
    const stop = new AbortController();
    const onOutput = () => stop.abort();
    await expect(client.exec("web", ["yes"], { signal: stop.signal, onOutput })).rejects.toBeDefined();
  });

  test("has the same output for any chunks of its frames", async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.string(), { maxLength: 6 }),
        fc.array(fc.integer({ min: 1, max: 9 })),
        (texts, cuts) => {
          const bytes = Buffer.concat(texts.map((text, at) => frame(1 + (at % 2), text)));
          const received: Buffer[] = [];
          const frames = new OutputFrames((part) => received.push(Buffer.from(part)));
          let at = 0;
          for (const cut of cuts) {
            frames.push(bytes.subarray(at, at + cut));
            at += cut;
          }
          frames.push(bytes.subarray(at));
          expect(Buffer.concat(received).toString()).toBe(texts.join(""));
        },
      ),
    );
  });
});
