import { createServer } from "node:https";
import { expect, onTestFinished, test } from "vitest";
import { testAuthority } from "../../../test/fixtures/certificates.ts";
import { listen } from "../../../test/fixtures/listen.ts";
import { kubernetesLimits } from "./limits.ts";
import { refusal, Transport } from "./transport.ts";

test("a refusal quotes the API server as text, and names the fix", () => {
  expect(refusal("watch pods", 403, { message: "pods is forbidden\x1b[2J" })).toMatchObject({
    code: "KUBERNETES_FORBIDDEN",
    message: expect.stringMatching(/^watch pods: pods is forbidden\\\w+\[2J; grant this permission$/),
  });
  expect(refusal("watch pods", 502, undefined).message).toMatch("status 502; check the API server");
});

test("after a 429, requests for that path wait for Retry-After up to a limit, and other paths do not", async () => {
  const authority = await testAuthority();
  const arrivals: { readonly path: string | undefined; readonly atMs: number }[] = [];
  const server = createServer(await authority.serve(), (request, response) => {
    arrivals.push({ path: request.url, atMs: performance.now() });
    response.writeHead(arrivals.length === 1 ? 429 : 200, { "Retry-After": "3600" }).end("{}");
  });
  const credentials = {
    server: `https://127.0.0.1:${await listen(server)}`,
    authority: authority.certificate,
  };
  const transport = new Transport(() => credentials, { ...kubernetesLimits, retryAfterMaxMs: 1000 });
  onTestFinished(() => transport.close());
  const { signal } = new AbortController();
  const get = (path: string) =>
    transport.json({ action: "list", method: "GET", path, timeoutMs: 30_000, signal });
  await expect(get("/pods?watch=true")).rejects.toMatchObject({ details: { status: 429 } });
  await Promise.all([get("/pods?limit=1"), get("/nodes")]);
  const [refused, , retried] = arrivals;
  expect(arrivals.map(({ path }) => path)).toEqual(["/pods?watch=true", "/nodes", "/pods?limit=1"]);
  expect((retried?.atMs ?? 0) - (refused?.atMs ?? 0)).toBeGreaterThan(950);
});
