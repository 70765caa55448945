import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { apiSockets } from "../../daemon/index.ts";
import { whenAnswering } from "./recover-quorum.ts";

test("whenAnswering() waits through a missing socket and a refusal, but not for a server that has ended", async () => {
  const runDir = mkdtempSync(join(tmpdir(), "heddle-quorum-"));
  let requests = 0;
  const server = createServer((_, response) => response.writeHead(++requests > 1 ? 200 : 503).end("{}"));
  onTestFinished(() => {
    server.close().closeAllConnections();
    rmSync(runDir, { recursive: true });
  });
  expect(await whenAnswering(runDir, () => false)).toBe(false);

  let rounds = 0;
  const isRunning = () => {
    if (++rounds === 2) server.listen(join(runDir, apiSockets.agent));
    return true;
  };
  expect(await whenAnswering(runDir, isRunning)).toBe(true);
  expect(requests).toBe(2);
});
