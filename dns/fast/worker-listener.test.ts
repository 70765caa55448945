import type { Worker } from "node:worker_threads";
import { expect, onTestFinished, test, vi } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { MemoryCatalog } from "../../test/fakes/memory-catalog.ts";
import { dnsServer, queryDns } from "../index.ts";
import { rcodes } from "../wire/index.ts";

const online = vi.hoisted(() => Promise.withResolvers<Worker>());

vi.mock("node:worker_threads", async (original) => {
  const threads = await original<typeof import("node:worker_threads")>();
  /** A thread that starts, but never reads from the socket. */
  class Loading extends threads.Worker {
    constructor() {
      super("setInterval(() => {}, 1000)", { eval: true });
      this.once("online", () => online.resolve(this));
    }
  }
  return { ...threads, Worker: Loading };
});

test("queries are answered while the thread still loads its modules", async () => {
  const address = parseIp("127.0.0.1");
  const server = dnsServer({ listen: [{ address, port: 0 }], catalog: new MemoryCatalog() });
  const port = (await server.start())[0]?.port ?? 0;
  onTestFinished(() => server.stop());
  const ask = () =>
    queryDns({ server: address, port, name: "web.service.consul", type: "A", timeoutMs: 20_000 });
  await ask();
  const worker = await online.promise;
  onTestFinished(async () => void (await worker.terminate()));
  expect((await ask()).rcode).toBe(rcodes.NXDOMAIN);
});
