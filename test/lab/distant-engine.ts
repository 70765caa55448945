/** A real etcd or Consul API, with a second path to it: a TCP relay that a test can cut, delay or throttle. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { onTestFinished } from "vitest";
import { openStore, type Store } from "../../store/index.ts";
import { consulApiServer } from "./consul-api-server.ts";
import { EtcdCluster } from "./etcd-cluster.ts";

export const engines = ["etcd", "consul"] as const;

export interface NetworkPath {
  /** Nothing passes until this resolves, and no connection closes. */
  partition: Promise<void> | undefined;
  /** Added to each reply. */
  latencyMs: number;
  bytesPerSecond: number;
  /** While set, new connections stay silent forever, and are counted. */
  isSwallowing: boolean;
  swallowed: number;
}

export async function distantEngine(engine: (typeof engines)[number]) {
  const running = engine === "etcd" ? await EtcdCluster.start({ size: 1 }) : await consulApiServer();
  const address = "address" in running ? running.address : (running.addresses[0] ?? "");
  const path: NetworkPath = {
    partition: undefined,
    latencyMs: 0,
    bytesPerSecond: Number.POSITIVE_INFINITY,
    isSwallowing: false,
    swallowed: 0,
  };
  const clients: Socket[] = [];
  const relay = createServer((client) => {
    clients.push(client.on("error", () => undefined));
    if (path.isSwallowing) {
      path.swallowed++;
      return;
    }
    const { hostname, port } = new URL(`http://${address}`);
    const server = connect(Number(port), hostname);
    pass(client, server, () => path.partition);
    pass(server, client, async (bytes, arrivedMs) => {
      const delayMs =
        Math.max(0, arrivedMs + path.latencyMs - performance.now()) + (1000 * bytes) / path.bytesPerSecond;
      if (delayMs >= 1) await sleep(delayMs);
      await path.partition;
    });
  });
  await once(relay.listen(0, "127.0.0.1"), "listening");
  const disconnect = () => {
    for (const client of clients.splice(0)) client.destroy();
  };
  const stores: Store[] = [];
  onTestFinished(async () => {
    await Promise.all(stores.map((store) => store.close()));
    relay.close();
    disconnect();
    await running.dispose();
  });
  const open = async (at: string) => {
    const store = await openStore(`${engine}:http://${at}`);
    stores.push(store);
    return store;
  };
  return {
    path,
    disconnect,
    near: () => open(address),
    far: (host = "127.0.0.1") => open(`${host}:${(relay.address() as AddressInfo).port}`),
  };
}

function pass(
  from: Socket,
  to: Socket,
  travel: (bytes: number, arrivedMs: number) => Promise<void> | undefined,
): void {
  let queue = Promise.resolve();
  from.setNoDelay();
  from.on("data", (chunk: Buffer) => {
    const arrivedMs = performance.now();
    queue = queue.then(() => travel(chunk.length, arrivedMs)).then(() => void to.write(chunk));
  });
  from.on("error", () => undefined);
  from.on("close", () => void queue.then(() => to.destroySoon()));
}
