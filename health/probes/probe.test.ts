import { execFileSync } from "node:child_process";
import { closeSync, openSync, readFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { createServer as createTcpServer } from "node:net";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { testDirectory } from "../../test/fixtures/directory.ts";
import { listen } from "../../test/fixtures/listen.ts";
import { healthLimits } from "../limits.ts";
import type { HttpProbe } from "./http-probe.ts";
import { OutputTail } from "./output.ts";
import type { ProbeResult } from "./probe.ts";
import { runProbe, type TimedProbe } from "./probe-types.ts";

function serve(listener: RequestListener): Promise<number> {
  return listen(createServer(listener));
}

function run(probe: TimedProbe, timeoutMs = 5000): Promise<ProbeResult> {
  const signal = AbortSignal.timeout(timeoutMs);
  return runProbe(probe, { clock: systemClock, limits: healthLimits, signal, timeoutMs });
}

function http(url: string, more: Partial<HttpProbe> = {}): HttpProbe {
  return { kind: "http", url, intervalMs: 1000, ...more };
}

function script(...args: string[]): TimedProbe {
  return { kind: "script", args, intervalMs: 1000 };
}

function selfSigned(): { readonly key: Buffer; readonly cert: Buffer } {
  const directory = testDirectory();
  const key = join(directory, "key");
  const cert = join(directory, "cert");
  const subject = ["-subj", "/CN=web.test", "-addext", "subjectAltName=DNS:web.test"];
  const curve = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1"];
  execFileSync("openssl", ["req", "-x509", "-nodes", ...curve, "-keyout", key, "-out", cert, ...subject], {
    stdio: "ignore",
  });
  return { key: readFileSync(key), cert: readFileSync(cert) };
}

describe("HTTP", () => {
  test.each([
    [200, "passing"],
    [204, "passing"],
    [299, "passing"],
    [304, "critical"],
    [404, "critical"],
    [429, "warning"],
    [500, "critical"],
  ])("%i is %s", async (code, status) => {
    const port = await serve((_, response) => response.writeHead(code).end());
    expect((await run(http(`http://127.0.0.1:${port}/`))).status).toBe(status);
  });

  test("sends method, headers and body", async () => {
    const seen: unknown[] = [];
    const port = await serve((request, response) => {
      let body = "";
      request.on("data", (chunk: Buffer) => {
        body += chunk.toString();
      });
      request.on("end", () => {
        seen.push(request.method, request.headers["x-a"], request.headers.host, body);
        response.end("fine");
      });
    });
    const headers = { "X-A": ["1", "2"], Host: ["web.test"] };
    const check = http(`http://127.0.0.1:${port}/x`, { method: "POST", headers, body: "hi" });
    expect(await run(check)).toEqual({
      status: "passing",
      output: `HTTP POST http://127.0.0.1:${port}/x: 200 OK Output: fine`,
    });
    expect(seen).toEqual(["POST", "1, 2", "web.test", "hi"]);
  });

  test("follows redirects, and stops when they form a loop", async () => {
    const port = await serve((request, response) => {
      if (request.url === "/there") response.end();
      else response.writeHead(302, { location: request.url === "/loop" ? "/loop" : "/there" }).end();
    });
    expect((await run(http(`http://127.0.0.1:${port}/`))).status).toBe("passing");
    expect((await run(http(`http://127.0.0.1:${port}/loop`))).output).toContain("stopped after 10 redirects");
    const stay = await run(http(`http://127.0.0.1:${port}/`, { disableRedirects: true }));
    expect(stay.status).toBe("critical");
  });

  test("sends its headers again after a redirect to the same host, and to no other host", async () => {
    const seen: unknown[] = [];
    const note: RequestListener = ({ headers }, response) => {
      seen.push([headers["x-api-key"], headers.host]);
      response.end();
    };
    const plain = await serve(note);
    const secure = await listen(createTlsServer(selfSigned(), note));
    let location = "";
    const redirect: RequestListener = (request, response) => {
      if (request.url === "/there") note(request, response);
      else response.writeHead(302, { location }).end();
    };
    const port = await serve(redirect);
    const securePort = await listen(createTlsServer(selfSigned(), redirect));
    const headers = { "X-Api-Key": ["secret"], Host: ["shop.example"] };
    const visit = async (from: string, to: string) => {
      location = to;
      expect(await run(http(from, { headers, tlsSkipVerify: true }))).toMatchObject({ status: "passing" });
      return seen.pop();
    };
    const from = `http://127.0.0.1:${port}/`;
    expect(await visit(from, "/there")).toEqual(["secret", "shop.example"]);
    expect(await visit(from, `http://127.0.0.1:${plain}/`)).toEqual(["secret", `127.0.0.1:${plain}`]);
    expect(await visit(from, `https://127.0.0.1:${secure}/`)).toEqual(["secret", `127.0.0.1:${secure}`]);
    expect(await visit(from, `http://localhost:${plain}/`)).toEqual([undefined, `localhost:${plain}`]);
    const givenUp = await visit(`https://127.0.0.1:${securePort}/`, `http://127.0.0.1:${plain}/`);
    expect(givenUp).toEqual([undefined, `127.0.0.1:${plain}`]);
  });

  test("reads only as much of an endless body as it keeps", async () => {
    const port = await serve((_, response) => {
      const pump = () => {
        while (!response.destroyed && response.write("é".repeat(1000)));
      };
      response.on("drain", pump);
      pump();
    });
    const result = await run(http(`http://127.0.0.1:${port}/`));
    expect(result.status).toBe("passing");
    expect(Buffer.byteLength(result.output)).toBeLessThanOrEqual(4096);
    expect(result.output).not.toContain("\uFFFD");
  });

  test("is critical when the server does not reply in time, breaks the connection, or does not listen", async () => {
    const silent = await serve(() => {});
    expect(await run(http(`http://127.0.0.1:${silent}/`), 50)).toMatchObject({
      status: "critical",
      output: expect.stringContaining("no answer within 50 ms"),
    });
    const broken = await serve((request) => request.socket.destroy());
    expect((await run(http(`http://127.0.0.1:${broken}/`))).output).toContain("socket hang up");
    const upgrading = await listen(
      createTcpServer((socket) =>
        socket.write("HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: x\r\n\r\n"),
      ),
    );
    expect((await run(http(`http://127.0.0.1:${upgrading}/`), 1000)).status).toBe("critical");
    expect((await run(http("http://127.0.0.1:1/"))).output).toContain("ECONNREFUSED");
  });

  test("verifies certificates unless disabled", async () => {
    const port = await listen(createTlsServer(selfSigned(), (_, response) => response.end()));
    expect((await run(http(`https://127.0.0.1:${port}/`))).status).toBe("critical");
    expect((await run(http(`https://127.0.0.1:${port}/`, { tlsSkipVerify: true }))).status).toBe("passing");
  });
});

describe("TCP", () => {
  const tcp = (port: number): TimedProbe => ({
    kind: "tcp",
    host: "localhost",
    port,
    intervalMs: 1000,
  });

  test("passes when connected and is critical when refused", async () => {
    const port = await listen(createTcpServer((socket) => socket.destroy()));
    expect(await run(tcp(port))).toEqual({
      status: "passing",
      output: `TCP connect localhost:${port}: Success`,
    });
    expect((await run(tcp(1))).output).toContain("ECONNREFUSED");
  });
});

describe("script", () => {
  test.each([
    ["exit 0", "passing"],
    ["exit 1", "warning"],
    ["exit 2", "critical"],
    ["kill -9 $$", "critical"],
  ])("%s is %s", async (line, status) => {
    expect((await run(script("sh", "-c", line))).status).toBe(status);
  });

  test("keeps the last 4 KiB of stdout and stderr", async () => {
    expect((await run(script("sh", "-c", "echo a; echo b >&2"))).output.split("\n").sort()).toEqual([
      "",
      "a",
      "b",
    ]);
    const { output } = await run(script("sh", "-c", "head -c 100000 /dev/zero | tr '\\0' x; echo end"));
    expect(output).toMatch(/^x{4092}end\n$/);
  });

  test("is critical when the program does not exist", async () => {
    expect(await run(script("/nonexistent"))).toEqual({
      status: "critical",
      output: expect.stringMatching(/not found|No such file/),
    });
  });

  test("passes the arguments as they are", async () => {
    const { output } = await run(script("printf", "%s|", "a b", "$HOME", "*", "", "; exit 1"));
    expect(output).toBe("a b|$HOME|*||; exit 1|");
  });

  test("kills the whole process group at the timeout", async () => {
    const result = await run(script("sh", "-c", "sleep 1000.25 & sleep 1000.25"), 200);
    expect(result).toEqual({ status: "critical", output: "Timed out (200 ms) running check" });
    await vi.waitFor(() => expect(processesNamed("1000.25")).toBe(0));
  });

  test("ends with the program, even if a child keeps its output open", async () => {
    const result = await run(script("sh", "-c", "echo up; sleep 3.75 & exit 0"), 3000);
    expect(result).toEqual({ status: "passing", output: "up\n" });
  });

  test("is critical while the program is being written", async () => {
    const path = join(testDirectory(), "check");
    const file = openSync(path, "w", 0o755);
    onTestFinished(() => closeSync(file));
    expect(await run(script(path))).toEqual({
      status: "critical",
      output: expect.stringContaining("Text file busy"),
    });
  });

  test("ends a program that writes without end", async () => {
    expect((await run(script("cat", "/dev/zero"), 60_000)).output).toContain("the program wrote more than");
  });
});

function processesNamed(argument: string): number {
  const lines = execFileSync("ps", ["-eo", "args"], { encoding: "utf8" }).split("\n");
  return lines.filter((line) => line === `sleep ${argument}`).length;
}

test("output never begins in the middle of a character", () => {
  const tail = new OutputTail(4);
  tail.push(Buffer.from("aéééb"));
  expect(tail.text()).toBe("éb");
});
