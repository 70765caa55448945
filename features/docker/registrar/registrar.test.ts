/** test/e2e/registrar.test.ts has the cases with a real engine. */
import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { testDirectory } from "../../../test/fixtures/directory.ts";
import { EngineClient } from "../engine/engine-client.ts";
import { Registrar, type RegistrarOptions } from "./registrar.ts";

test.each([
  ["a missing socket", "absent", false],
  ["a socket whose answers cannot be read", "lost", true],
])("%s makes the engine %s", async (_, state, isServed) => {
  const socketPath = join(testDirectory(), "docker.sock");
  const server = createServer((_request, response) => response.end("nonsense"));
  if (isServed) await once(server.listen(socketPath), "listening");
  const clock = new ManualClock();
  const engine = new EngineClient({ socketPath, clock });
  const registrar = new Registrar({
    engine,
    clock,
    registry: { services: () => [] } as unknown as RegistrarOptions["registry"],
    networkOf: () => undefined,
    isCutOff: () => false,
    bridgeAddresses: async () => [],
    node: "n1",
    nodeAddress: parseIp("192.0.2.1"),
    log: () => undefined,
    images: { of: async () => [] },
    readsVariables: false,
    isOpen: () => false,
  });
  onTestFinished(async () => {
    await registrar.stop();
    engine.close();
    server.close();
  });
  await registrar.start();
  expect(registrar.status().engine).toBe(state);
});
