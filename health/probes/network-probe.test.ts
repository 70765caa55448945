/** Probes over TLS, UDP, HTTP/2 and gRPC, tested against independent servers where available. */
import { execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createSecureServer, createServer, type ServerHttp2Stream } from "node:http2";
import { createServer as createTcpServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createServer as createTlsServer, setDefaultCACertificates, type TLSSocket } from "node:tls";
import { Server as GrpcServer, type handleUnaryCall, ServerCredentials, status } from "@grpc/grpc-js";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { listen } from "../../test/fixtures/listen.ts";
import { healthLimits } from "../limits.ts";
import type { ContainerExec, ProbeResult } from "./probe.ts";
import { runProbe, type TimedProbe } from "./probe-types.ts";

afterEach(() => {
  vi.unstubAllEnvs();
});

let directory: string;
let tls: { readonly key: Buffer; readonly cert: Buffer };
beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), "heddle-"));
  const key = join(directory, "key");
  const cert = join(directory, "cert");
  const names = ["-subj", "/CN=web.test", "-addext", "subjectAltName=DNS:web.test"];
  const curve = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1"];
  const args = ["req", "-x509", "-nodes", ...curve, "-keyout", key, "-out", cert, ...names];
  execFileSync("openssl", args, { stdio: "ignore" });
  tls = { key: readFileSync(key), cert: readFileSync(cert) };
});
afterAll(() => rmSync(directory, { recursive: true }));

function run(check: object, { timeoutMs = 10_000, exec = undefined as ContainerExec | undefined } = {}) {
  const signal = AbortSignal.timeout(timeoutMs);
  const probe = { host: "127.0.0.1", intervalMs: 1000, ...check } as TimedProbe;
  return runProbe(probe, { clock: systemClock, limits: healthLimits, signal, timeoutMs, exec });
}

const silent = () => listen(createTcpServer(() => undefined));

describe("TCP with TLS", () => {
  test("passes when the handshake succeeds, and verifies certificates unless disabled", async () => {
    const port = await listen(createTlsServer(tls));
    const check = { kind: "tcp", port, tls: true };
    expect(await run(check)).toMatchObject({
      status: "critical",
      output: expect.stringContaining("self-signed"),
    });
    expect((await run({ ...check, tlsSkipVerify: true })).status).toBe("passing");
    const plain = await listen(createTcpServer((socket) => socket.end("hello")));
    expect((await run({ ...check, port: plain, tlsSkipVerify: true })).status).toBe("critical");
    const waiting = { ...check, port: await silent() };
    expect((await run(waiting, { timeoutMs: 50 })).output).toContain("no answer within 50 ms");
  });
});

describe("UDP", () => {
  async function answering(type: "udp4" | "udp6", address: string, port = 0): Promise<number> {
    const socket = createSocket(type);
    socket.on("message", (_, from) => socket.send("yes", from.port, from.address));
    socket.bind(port, address);
    await once(socket, "listening");
    onTestFinished(() => void socket.close());
    return socket.address().port;
  }

  test("passes with a reply, for both address families", async () => {
    const port = await answering("udp4", "127.0.0.1");
    expect(await run({ kind: "udp", port })).toEqual({
      status: "passing",
      output: `UDP connect 127.0.0.1:${port}: Success`,
    });
    const six = { kind: "udp", port: await answering("udp6", "::1"), host: "::1" };
    expect(await run(six)).toMatchObject({
      status: "passing",
      output: `UDP connect [::1]:${six.port}: Success`,
    });
  });

  test("is critical without a reply, as from a service that hangs, and on refusal", async () => {
    const socket = createSocket("udp4").bind(0, "127.0.0.1");
    await once(socket, "listening");
    const { port } = socket.address();
    const received = once(socket, "message");
    expect(await run({ kind: "udp", port }, { timeoutMs: 100 })).toEqual({
      status: "critical",
      output: `UDP connect 127.0.0.1:${port}: no answer within 100 ms`,
    });
    await received;
    await new Promise<void>((resolve) => socket.close(() => resolve()));
    expect(await run({ kind: "udp", port })).toMatchObject({
      status: "critical",
      output: expect.stringContaining("ECONNREFUSED"),
    });
    expect((await run({ kind: "udp", port: 53, host: "no.such.host.invalid" })).status).toBe("critical");
  });
});

describe("H2PING", () => {
  test("passes when the server answers, in plain text and with TLS", async () => {
    const plain = { kind: "h2ping", port: await listen(createServer() as unknown as Server) };
    expect(await run(plain)).toMatchObject({ status: "passing" });
    const secure = await listen(createSecureServer(tls) as unknown as Server);
    const check = { kind: "h2ping", port: secure, tls: true };
    expect((await run(check)).status).toBe("critical");
    expect((await run({ ...check, tlsSkipVerify: true })).status).toBe("passing");
  });

  test("is critical when the server uses another protocol, is silent or does not exist", async () => {
    const other = await listen(createTcpServer((socket) => socket.end("SSH-2.0\r\n")));
    expect((await run({ kind: "h2ping", port: other })).status).toBe("critical");
    expect((await run({ kind: "h2ping", port: await silent() }, { timeoutMs: 50 })).output).toContain(
      "50 ms",
    );
    expect((await run({ kind: "h2ping", port: 1 })).output).toContain("ECONNREFUSED");
  });
});

describe("gRPC", () => {
  /** A grpc-js server whose health service replies according to the requested name. */
  async function health(credentials = ServerCredentials.createInsecure()): Promise<number> {
    const server = new GrpcServer();
    const check: handleUnaryCall<{ readonly name: string }, number> = (call, answer) => {
      const known: Readonly<Record<string, number>> = { "": 1, up: 1, down: 2, odd: 0 };
      const found = known[call.request.name];
      if (found === undefined) answer({ code: status.NOT_FOUND, details: "no such service ☃" });
      else answer(null, found);
    };
    const definition = {
      check: {
        path: "/grpc.health.v1.Health/Check",
        requestStream: false,
        responseStream: false,
        requestSerialize: () => Buffer.alloc(0),
        requestDeserialize: (bytes: Buffer) => ({ name: bytes.subarray(2).toString() }),
        responseSerialize: (value: number) => Buffer.from(value === 0 ? [] : [8, value]),
        responseDeserialize: (bytes: Buffer) => bytes[1] ?? 0,
      },
    } as const;
    server.addService(definition, { check });
    onTestFinished(() => server.forceShutdown());
    return new Promise((resolve, reject) =>
      server.bindAsync("127.0.0.1:0", credentials, (error, port) => (error ? reject(error) : resolve(port))),
    );
  }

  test.each([
    ["", "passing", ": success"],
    ["up", "passing", "/up: success"],
    ["down", "critical", "/down: NOT_SERVING"],
    ["odd", "critical", "/odd: UNKNOWN"],
    ["none", "critical", "status 5 no such service ☃"],
  ])("the service %j is %s", async (service, expected, output) => {
    const result = await run({ kind: "grpc", port: await health(), service });
    expect(result).toMatchObject({ status: expected, output: expect.stringContaining(output) });
  });

  test("works over TLS", async () => {
    const credentials = ServerCredentials.createSsl(null, [{ private_key: tls.key, cert_chain: tls.cert }]);
    const check = { kind: "grpc", port: await health(credentials), service: "", tls: true };
    expect((await run(check)).status).toBe("critical");
    expect((await run({ ...check, tlsSkipVerify: true })).status).toBe("passing");
  });

  test("verifies the certificate for the server name, and ignores a proxy in the environment", async () => {
    vi.stubEnv("grpc_proxy", `http://127.0.0.1:${await silent()}`);
    vi.stubEnv("no_grpc_proxy", "other.test");
    setDefaultCACertificates([tls.cert]);
    const credentials = ServerCredentials.createSsl(null, [{ private_key: tls.key, cert_chain: tls.cert }]);
    const check = { kind: "grpc", port: await health(credentials), service: "", tls: true };
    expect((await run({ ...check, tlsServerName: "web.test" })).status).toBe("passing");
    expect((await run({ ...check, tlsServerName: "other.test" })).output).toContain("other.test");
    expect((await run(check)).output).toContain("IP: 127.0.0.1 is not in the cert's list");
  });

  test("sends SNI for a server name, and none for an address", async () => {
    const names: unknown[] = [];
    const server = createSecureServer(tls, ({ socket }, response) => {
      names.push((socket as TLSSocket).servername);
      response.end();
    });
    const check = { kind: "grpc", port: await listen(server), service: "", tls: true, tlsSkipVerify: true };
    await run(check);
    await run({ ...check, tlsServerName: "web.test" });
    expect(names).toEqual([false, "web.test"]);
  });

  test("names a refused connection", async () => {
    const server = createTcpServer();
    const port = await listen(server);
    server.close();
    expect((await run({ kind: "grpc", port, service: "" })).output).toBe(
      `gRPC check 127.0.0.1:${port}: connect ECONNREFUSED 127.0.0.1:${port}`,
    );
  });

  test.each([false, true])("closes its connection to a server that hangs (TLS: %s)", async (tls) => {
    const server = createTcpServer({ allowHalfOpen: true });
    const probe = { kind: "grpc", host: "127.0.0.1", port: await listen(server), service: "", tls };
    const stop = new AbortController();
    const context = { clock: systemClock, limits: healthLimits, signal: stop.signal, timeoutMs: 60_000 };
    const result = runProbe(probe as TimedProbe, context);
    const [socket] = (await once(server, "connection")) as [Socket];
    await once(socket, "data");
    stop.abort();
    expect((await result).output).toContain("no answer within");
    // Only a socket that is closed completely responds to data with a reset.
    socket.on("error", () => undefined);
    await vi.waitFor(() => {
      socket.write("\0");
      expect(socket.destroyed).toBe(true);
    });
  });

  test("is critical when the server has no health service, sends too much data or never replies", async () => {
    const empty = new GrpcServer();
    onTestFinished(() => empty.forceShutdown());
    const port = await new Promise<number>((resolve) =>
      empty.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (_, bound) => resolve(bound)),
    );
    expect((await run({ kind: "grpc", port, service: "" })).output).toContain("status 12");
    const chatty = createServer();
    chatty.on("stream", (stream: ServerHttp2Stream) => {
      stream.on("error", () => undefined);
      stream.respond({ ":status": 200, "content-type": "application/grpc" });
      stream.end(Buffer.alloc(100_000));
    });
    const chattyPort = await listen(chatty as unknown as Server);
    expect((await run({ kind: "grpc", port: chattyPort, service: "" })).output).toContain("too long");
    const web = createServer((_, response) => response.writeHead(404).end());
    const webPort = await listen(web as unknown as Server);
    expect((await run({ kind: "grpc", port: webPort, service: "" })).output).toContain("HTTP status 404");
    const check = { kind: "grpc", port: await silent(), service: "" };
    expect((await run(check, { timeoutMs: 50 })).output).toContain("50 ms");
  });
});

describe("in a container", () => {
  const exits =
    (exitCode: number, output = ""): ContainerExec =>
    async (_container, _args, { onOutput }) => {
      onOutput(Buffer.from(output));
      return { exitCode };
    };
  const check = { kind: "exec", container: "web", args: ["true"] };

  test.each([
    [0, "passing"],
    [1, "warning"],
    [2, "critical"],
    [137, "critical"],
  ])("exit status %i is %s", async (code, expected) => {
    expect(await run(check, { exec: exits(code, "said") })).toEqual({ status: expected, output: "said" });
  });

  test("keeps the end of a long output, and ends at the timeout", async () => {
    const long = await run(check, { exec: exits(0, `${"x".repeat(10_000)}end`) });
    expect(long.output).toHaveLength(healthLimits.outputMaxBytes);
    expect(long.output.endsWith("end")).toBe(true);
    const never: ContainerExec = (_container, _args, { signal }) =>
      new Promise((_resolve, reject) =>
        signal.addEventListener("abort", () => reject(signal.reason as Error)),
      );
    const late: ProbeResult = await run(check, { exec: never, timeoutMs: 50 });
    expect(late).toEqual({ status: "critical", output: "Timed out (50 ms) running check" });
    const refused: ContainerExec = () => Promise.reject(new Error("no such container"));
    expect(await run(check, { exec: refused })).toEqual({ status: "critical", output: "no such container" });
    expect((await run(check)).status).toBe("critical");
  });
});
