/** Guarantees of a connection to its client, and limits on the resources of an unauthenticated client. */
import { connect } from "node:net";
import { describe, expect, test } from "vitest";
import { collectDefects } from "../../test/fakes/defects.ts";
import { RawConnection, startHttp, talk } from "../../test/fixtures/raw-http.ts";
import type { ApiHandler, ApiResponse } from "./request.ts";

const host = "Host: x\r\n";
const last = `${host}Connection: close\r\n`;

function answer(body: ApiResponse["body"], headers: ApiResponse["headers"] = {}): ApiResponse {
  return { status: 200, headers, body };
}

const echo: ApiHandler = async ({ method, target, body }) =>
  answer(`${method} ${target} ${Buffer.from(body).toString()}`);

/** Handler whose requests for `/wait` wait until `move` or until their signal aborts. */
function waiting() {
  const arrived = Promise.withResolvers<void>();
  const moved = Promise.withResolvers<void>();
  const left = Promise.withResolvers<unknown>();
  const seen: string[] = [];
  const handle: ApiHandler = async (request) => {
    seen.push(request.target);
    if (!request.target.startsWith("/wait")) return echo(request);
    const { signal } = request;
    signal?.addEventListener("abort", () => left.resolve(signal.reason));
    arrived.resolve();
    await Promise.race([moved.promise, left.promise]);
    signal?.throwIfAborted();
    return answer("moved");
  };
  return { handle, arrived: arrived.promise, move: moved.resolve, left: left.promise, seen };
}

describe("requests on one connection", () => {
  test("are answered in order, including pipelined requests, with bodies between them and empty lines before them", async () => {
    const { http } = await startHttp(echo);
    const text = [
      `\r\nPUT /1 HTTP/1.1\r\n${host}Content-Length: 4\r\n\r\nfour`,
      `POST /2 HTTP/1.1\r\n${host}Transfer-Encoding: chunked\r\n\r\n2\r\nch\r\n3;x=y\r\nunk\r\n0\r\nA: b\r\n\r\n`,
      `\r\n\r\nHEAD /3 HTTP/1.1\r\n${host}\r\n`,
      `GET /4 HTTP/1.1\r\n${last}\r\n`,
    ].join("");
    const got = await talk(http.port, text);
    const bodies = got.split(/HTTP\/1\.1 200 OK\r\n[\s\S]*?\r\n\r\n/).slice(1);
    expect(bodies).toEqual(["PUT /1 four", "POST /2 chunk", "", "GET /4 "]);
    expect(got).toContain("Content-Length: 8\r\n");
  });

  test("are handled one after the other", async () => {
    const { handle, arrived, move, seen } = waiting();
    const { http } = await startHttp(handle);
    const wire = await RawConnection.open(http.port);
    wire.send(`GET /wait HTTP/1.1\r\n${host}\r\nGET /next HTTP/1.1\r\n${host}\r\n`);
    await arrived;
    wire.send(`GET /last HTTP/1.1\r\n${host}\r\n`);
    expect(seen).toEqual(["/wait"]);
    move();
    expect(await wire.until("GET /last ")).toMatch(/moved[\s\S]*GET \/next [\s\S]*GET \/last/);
  });

  test("close it if there are too many during one request", async () => {
    const { handle, arrived, left } = waiting();
    const { http } = await startHttp(handle, { pipelinedMax: 10 });
    const wire = await RawConnection.open(http.port);
    const next = `GET /next HTTP/1.1\r\n${host}\r\n`;
    wire.send(`GET /wait HTTP/1.1\r\n${host}\r\n${next.repeat(10)}`);
    await arrived;
    wire.send(next);
    await left;
    expect(await wire.toEnd()).toBe("");
  });

  test("of HTTP/1.0 receive a stream without chunks, which ends with the connection", async () => {
    const parts = async function* () {
      yield Buffer.from("one");
      yield Buffer.from("");
      yield Buffer.from("two");
    };
    const { http } = await startHttp(async () => answer(parts()));
    expect(await talk(http.port, "GET / HTTP/1.0\r\n\r\n")).toMatch(
      /Connection: close\r\n[\s\S]*\r\nonetwo$/,
    );
    expect(await talk(http.port, `GET / HTTP/1.1\r\n${last}\r\n`)).toMatch(
      /Transfer-Encoding: chunked\r\n\r\n6\r\nonetwo\r\n0\r\n\r\n$/,
    );
    expect(await talk(http.port, `HEAD / HTTP/1.1\r\n${last}\r\n`)).toMatch(/\r\n\r\n$/);
  });

  test("receive 100 Continue only for a body within the limit", async () => {
    const { http } = await startHttp(echo, { bodyBytesMax: 10 });
    const wire = await RawConnection.open(http.port);
    wire.send(`PUT / HTTP/1.1\r\n${host}Content-Length: 2\r\nExpect: 100-continue\r\n\r\n`);
    expect(await wire.until("\r\n\r\n")).toBe("HTTP/1.1 100 Continue\r\n\r\n");
    wire.send("ok");
    expect(await wire.until("PUT / ok")).toMatch(/^HTTP\/1\.1 200/);
    wire.send(`PUT / HTTP/1.1\r\n${host}Content-Length: 11\r\nExpect: 100-continue\r\n\r\n`);
    expect(await wire.until("max size: 10 bytes")).toMatch(/^HTTP\/1\.1 413/);
    const old = `PUT / HTTP/1.0\r\n${last}Content-Length: 2\r\nExpect: 100-continue\r\n\r\nok`;
    expect(await talk(http.port, old)).toMatch(/^HTTP\/1\.1 200/);
  });

  test("can be passed on as copies, and an absolute target names the host", async () => {
    const { http } = await startHttp((request) => {
      const { method, target, headers, body } = { ...request };
      return Promise.resolve(answer(`${method} ${target} ${headers["host"]} ${body.length}`));
    });
    expect(await talk(http.port, `GET http://other/1?a HTTP/1.1\r\n${last}\r\n`)).toMatch(
      /GET \/1\?a other 0$/,
    );
  });
});

describe("a waiting request", () => {
  test.each<["ends its side" | "resets", (wire: RawConnection) => void]>([
    ["ends its side", (wire) => wire.socket.end()],
    ["resets", (wire) => wire.socket.resetAndDestroy()],
  ])("is cancelled when its client %s", async (_, leave) => {
    const { handle, arrived, left } = waiting();
    const { http } = await startHttp(handle);
    const wire = await RawConnection.open(http.port);
    wire.send(`GET / HTTP/1.1\r\n${host}\r\nGET /wait HTTP/1.1\r\n${host}\r\n`);
    await arrived;
    leave(wire);
    expect(await left).toMatchObject({ name: "AbortError" });
    expect(await wire.toEnd()).not.toContain("500");
  });

  test("is not cancelled by a client that leaves after the answer", async () => {
    const signals: (AbortSignal | undefined)[] = [];
    const { http, client } = await startHttp(async ({ signal }) => {
      signals.push(signal);
      return answer("done");
    });
    expect(await talk(http.port, `GET / HTTP/1.1\r\n${last}\r\n`)).toContain("done");
    await client.exchange("GET", "/");
    expect(signals.map((signal) => signal?.aborted)).toEqual([false, false]);
  });

  test("ends when the listener closes, and its client receives the reason", async () => {
    const { handle, arrived, left } = waiting();
    const { http } = await startHttp(handle);
    const wire = await RawConnection.open(http.port);
    wire.send(`GET /wait HTTP/1.1\r\n${host}\r\n`);
    await arrived;
    const closed = http.close();
    expect(await wire.toEnd()).toMatch(/^HTTP\/1\.1 500 [\s\S]*Connection: close/);
    await closed;
    expect(await left).toMatchObject({ code: "API_CLOSING" });
  });
});

describe("a client that does not read its answer", () => {
  const long = Buffer.alloc(32 * 1024 * 1024, "x");
  test.each<[string, () => ApiResponse["body"]]>([
    ["whole", () => long],
    [
      "streamed",
      async function* () {
        for (;;) yield Buffer.alloc(64 * 1024, "x");
      },
    ],
  ])("%s is disconnected after a while", async (_, body) => {
    const { http } = await startHttp(async () => answer(body()), { streamStallMs: 300 });
    const socket = connect(http.port, "127.0.0.1");
    socket.pause();
    socket.write(`GET / HTTP/1.1\r\n${host}\r\n`);
    const cut = new Promise((resolve) =>
      socket.on("error", () => resolve("cut")).on("close", () => resolve("cut")),
    );
    // Nothing is read here, so only writing detects the end.
    const writing = setInterval(() => socket.write("\r\n"), 20);
    expect(await cut).toBe("cut");
    clearInterval(writing);
  });

  test("but reads slowly receives all of it", async () => {
    const bytes = 16 << 20;
    const { http } = await startHttp(async () => answer(long.subarray(0, bytes)), { streamStallMs: 1000 });
    const wire = await RawConnection.open(http.port);
    const pace = setInterval(() => {
      wire.socket.pause();
      setTimeout(() => wire.socket.resume(), 5);
    }, 10);
    wire.send(`GET / HTTP/1.1\r\n${last}\r\n`);
    const got = await wire.toEnd();
    clearInterval(pace);
    expect(got.split("\r\n\r\n")[1]?.length).toBe(bytes);
  });
});

describe("protection against bad input", () => {
  test("line breaks in header values do not reach the client", async () => {
    const defects = collectDefects();
    const { http } = await startHttp(async () => answer("", { "X-Name": "a\r\nSet-Cookie: b" }));
    const got = await talk(http.port, `GET / HTTP/1.1\r\n${last}\r\n`);
    expect(got).toMatch(/^HTTP\/1\.1 500/);
    expect(got).not.toContain("Set-Cookie");
    expect(defects).toHaveLength(1);
  });

  test.each([
    ["TLS", "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"],
    ["a request without a host", "GET / HTTP/1.1\r\n\r\n"],
    ["two lengths", `PUT / HTTP/1.1\r\n${host}Content-Length: 1\r\nContent-Length: 2\r\n\r\nxx`],
    [
      "a length and chunks",
      `PUT / HTTP/1.1\r\n${host}Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n`,
    ],
    ["a body that is malformed", `PUT / HTTP/1.1\r\n${host}Transfer-Encoding: chunked\r\n\r\nx\r\n`],
  ])("%s is rejected at once", async (_, text) => {
    const { http } = await startHttp(echo, { headersTimeoutMs: 60_000 });
    expect(await talk(http.port, text)).toMatch(/^HTTP\/1.1 400/);
  });

  test("a client that is still sending a body receives its refusal", async () => {
    const { http } = await startHttp(echo, { bodyBytesMax: 10 });
    const wire = await RawConnection.open(http.port);
    wire.send(`PUT / HTTP/1.1\r\n${last}Content-Length: 9000000\r\n\r\n${"x".repeat(8_000_000)}`);
    expect(await wire.until("max size: 10 bytes")).toMatch(/^HTTP\/1\.1 413/);
  });

  test("a client that never closes its side is disconnected after a time limit", async () => {
    const { http } = await startHttp(echo, { headersTimeoutMs: 60_000, keepAliveMs: 200 });
    const wire = await RawConnection.open(http.port);
    wire.send(`GET / HTTP/1.1\r\n${host}\r\n`);
    await wire.until("GET / ");
    expect(await wire.toEnd()).toBe("");
  });

  test("a request on an idle connection is answered although the process stalls beyond that limit", async () => {
    const { http } = await startHttp(echo, { keepAliveMs: 200 });
    const wire = await RawConnection.open(http.port);
    wire.send(`GET / HTTP/1.1\r\n${host}\r\n`);
    await wire.until("GET / ");
    await new Promise((resolve) => setImmediate(resolve));
    wire.send(`PUT /late HTTP/1.1\r\n${host}\r\n`);
    // Node.js adds a second to the limit.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1300);
    await wire.until("PUT /late");
    expect(await wire.toEnd()).toBe("");
  });
});

describe("an upload", () => {
  const put = `PUT /v1/snapshot HTTP/1.1\r\n${last}Transfer-Encoding: chunked\r\n\r\n`;
  const readAll: ApiHandler = async ({ upload }) => {
    try {
      let bytes = 0;
      for await (const part of upload ?? []) bytes += part.length;
      return answer(`took ${bytes}`);
    } catch (error) {
      return answer(String(error));
    }
  };

  test("is read at the speed of its handler", async () => {
    const go = Promise.withResolvers<void>();
    const { http } = await startHttp(async (request) => {
      await go.promise;
      return readAll(request);
    });
    const wire = await RawConnection.open(http.port);
    const mib = "x".repeat(1 << 20);
    wire.send(put);
    // The handler reads nothing, so the data stays with the client, except what fits into the buffers of the kernel.
    const blocked = () => wire.socket.writableLength > 8 << 20;
    let sent = 0;
    for (; !blocked(); sent++) {
      wire.send(`100000\r\n${mib}\r\n`);
      await new Promise((resolve) => setImmediate(resolve));
    }
    go.resolve();
    wire.send("0\r\n\r\n");
    expect(await wire.toEnd()).toContain(`took ${sent << 20}`);
  });

  test("that is malformed is not taken as complete", async () => {
    const seen = Promise.withResolvers<ApiResponse>();
    const { http } = await startHttp(async (request) => {
      const given = await readAll(request);
      seen.resolve(given);
      return given;
    });
    expect(await talk(http.port, `${put}1\r\nx\r\n!\r\n`)).not.toContain("took");
    expect((await seen.promise).body).toContain("read the body of the request");
  });

  test("can be answered before its end", async () => {
    const { http } = await startHttp(async () => answer("enough"));
    const wire = await RawConnection.open(http.port);
    wire.send(`${put}8\r\nx`);
    expect(await wire.until("enough")).toMatch(/^HTTP\/1\.1 200/);
  });
});
