import { createServer } from "node:http";
import { expect, test } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { listen } from "../../test/fixtures/listen.ts";
import { healthLimits } from "../limits.ts";
import { runProbe, type TimedProbe } from "./probe-types.ts";

function run(check: object, port: number) {
  const allowed = { targets: [{ address: "127.0.0.1", port }], fix: "the fix" };
  const context = { clock: systemClock, limits: healthLimits, timeoutMs: 5000, allowed };
  return runProbe({ intervalMs: 1000, ...check } as TimedProbe, {
    ...context,
    signal: AbortSignal.timeout(5000),
  });
}

async function servers() {
  const seen = { connections: 0 };
  const other = await listen(createServer().on("connection", () => seen.connections++));
  const own = await listen(
    createServer(({ url }, response) => {
      const location = { "/away": `http://127.0.0.1:${other}/`, "/here": "/" }[url ?? ""];
      response.writeHead(location ? 302 : 200, location ? { location } : {}).end();
    }),
  );
  return { seen, own, other };
}

test("a limited check follows a name and a redirect to its target, but no redirect to another", async () => {
  const { seen, own, other } = await servers();
  expect((await run({ kind: "http", url: `http://localhost:${own}/here` }, own)).status).toBe("passing");
  expect(await run({ kind: "http", url: `http://localhost:${own}/away` }, own)).toEqual({
    status: "critical",
    output: expect.stringMatching(`refused to connect to 127.0.0.1:${other}: .*; the fix$`),
  });
  expect(seen.connections).toBe(0);
});

test.each(["http", "tcp", "udp", "grpc", "h2ping"])(
  "a limited %s check opens no other connection",
  async (kind) => {
    const { seen, own, other } = await servers();
    for (const host of ["127.0.0.1", "localhost"])
      expect(
        await run({ kind, service: "", host, port: other, url: `http://${host}:${other}/` }, own),
      ).toEqual({
        status: "critical",
        output: expect.stringContaining(`refused to connect to ${host}:${other}`),
      });
    expect(seen.connections).toBe(0);
  },
);
