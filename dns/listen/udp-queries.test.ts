import { expect, test, vi } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { UdpQueries } from "./udp-queries.ts";

const job = parseIp("10.0.0.1");
const other = parseIp("10.0.0.2");

test("a query passes the backlog of another client, although that one has filled the limit", async () => {
  const started: string[] = [];
  const reply = Promise.withResolvers<Uint8Array>();
  const handle = (_query: Uint8Array, client: string) => {
    started.push(client);
    return reply.promise;
  };
  const handlers = { handle, onDropped: vi.fn(), onLimited: vi.fn() };
  const queries = new UdpQueries(handlers, 200);
  const send = vi.fn();
  for (let i = 0; i < 201; i++) queries.answer(new Uint8Array(), job, send);
  queries.answer(new Uint8Array(), other, send);
  expect(handlers.onDropped).toHaveBeenCalledOnce();
  expect(handlers.onLimited.mock.calls).toEqual([[job]]);
  reply.resolve(new Uint8Array());
  await expect.poll(() => send.mock.calls.length).toBe(201);
  expect(started.indexOf(other)).toBe(33);
  expect(queries.size).toBe(0);
});

test("a query does not wait in the socket until the backlog of another client is answered", async () => {
  const started: string[] = [];
  const handle = async (_query: Uint8Array, client: string) => void started.push(client);
  const queries = new UdpQueries({ handle, onDropped: vi.fn(), onLimited: vi.fn() }, 1024);
  const socket = [...Array(960).fill(job), other];
  while (socket.length > 0) {
    for (const client of socket.splice(0, 32)) queries.answer(new Uint8Array(), client, vi.fn());
    await new Promise(setImmediate);
  }
  await expect.poll(() => started.length).toBe(961);
  expect(started.indexOf(other)).toBeLessThan(100);
});
