import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { stopAccepting } from "./stop-accepting.ts";

test("a stop answers the first request of a new connection, and closes a used one that is idle", async () => {
  const server = createServer({ keepAliveTimeout: 0 }, (_, response) => response.end("answered"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const open = () => connect((server.address() as AddressInfo).port, "127.0.0.1");
  const used = open();
  used.write("GET / HTTP/1.1\r\nHost: a\r\n\r\n");
  await once(used, "data");
  const late = open();
  const [accepted] = await once(server, "connection");

  const closed = stopAccepting(server, new Set([accepted]));
  await once(used, "close");
  late.write("GET / HTTP/1.0\r\n\r\n");
  expect(await text(late)).toMatch(/answered$/);
  await closed;
});
