import type { Worker } from "node:worker_threads";
import { expect, onTestFinished, test, vi } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { MemoryCatalog } from "../../test/fakes/memory-catalog.ts";
import { dnsServer, queryDns } from "../index.ts";
import { rcodes } from "../wire/numbers.ts";
import { demand } from "./worker-listener.ts";

const thread = vi.hoisted(() => ({ isCreated: false, online: Promise.withResolvers<Worker>() }));

vi.mock("node:worker_threads", async (original) => {
  const threads = await original<typeof import("node:worker_threads")>();
  /** A thread that starts, but never reads from the socket. */
  class Loading extends threads.Worker {
    constructor() {
      super("setInterval(() => {}, 1000)", { eval: true });
      thread.isCreated = true;
      this.once("online", () => thread.online.resolve(this));
    }
  }
  return { ...threads, Worker: Loading };
});

test("the thread starts only for frequent queries, which are answered while it loads its modules", async () => {
  const address = parseIp("127.0.0.1");
  const clock = new ManualClock();
  const server = dnsServer({ listen: [{ address, port: 0 }], catalog: new MemoryCatalog(), clock });
  const port = (await server.start())[0]?.port ?? 0;
  onTestFinished(() => server.stop());
  const ask = () =>
    queryDns({ server: address, port, name: "web.service.consul", type: "A", timeoutMs: 20_000 });
  for (let window = 0; window < 2; window++) {
    await clock.advance(demand.withinMs + 1);
    for (let asked = 1; asked < demand.queries; asked++) await ask();
  }
  expect(thread.isCreated).toBe(false);
  await ask();
  const worker = await thread.online.promise;
  onTestFinished(async () => void (await worker.terminate()));
  expect((await ask()).rcode).toBe(rcodes.NXDOMAIN);
});
