import { expect, onTestFinished, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { requireSandbox } from "../../test/world.ts";
import type { Datagram } from "../kernel.ts";
import { openKernel } from "../netlink/open-kernel.ts";

requireSandbox();

test("tapDatagrams() reports a burst of whole datagrams in one turn of the event loop", async () => {
  const kernel = openKernel();
  const ending = new AbortController();
  const sender = await kernel.openDatagramSender?.(200);
  onTestFinished(async () => {
    ending.abort();
    sender?.close();
    await kernel.nftApply("delete table ip tap");
    kernel.close();
  });
  await kernel.nftApply(`table ip tap {
    chain tap { type filter hook prerouting priority 0; udp dport 5399 ip ttl 200 log group 7299 drop; }
  }`);
  const received: Datagram[] = [];
  const firstTurn = Promise.withResolvers<readonly Datagram[]>();
  const receive = (datagram: Datagram) => {
    if (received.push(datagram) === 1) setImmediate(() => firstTurn.resolve([...received]));
  };
  await kernel.tapDatagrams?.(7299, receive, ending.signal);
  const burst = Array.from({ length: 40 }, (_, at) => ({
    source: parseIp("127.0.0.9"),
    sourcePort: 4000 + at,
    destination: parseIp("127.0.0.1"),
    port: 5399,
    payload: Buffer.alloc(600, at),
  }));
  for (const datagram of burst) sender?.send(datagram);
  expect(await firstTurn.promise).toEqual(burst);
});
