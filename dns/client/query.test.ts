/** The client of `heddle dns` against a server that returns given records. */
import { createSocket } from "node:dgram";
import { createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { listenOnOnePort } from "../../test/fixtures/name-server.ts";
import { frame } from "../listen/frames.ts";
import { decodeMessage } from "../wire/decode.ts";
import { encodeMessage } from "../wire/encode.ts";
import type { DnsRecord } from "../wire/message.ts";
import { classIn } from "../wire/numbers.ts";
import { queryDns } from "./query.ts";

/** Listens on one port for UDP and TCP. Without `data`, TCP never replies. */
async function serve(server: string, data: object | undefined, truncated = false) {
  const reply = (bytes: Uint8Array, isTruncated: boolean) => {
    const query = decodeMessage(bytes);
    const record = { name: query.questions[0]?.name, class: classIn, ttlSeconds: 5, data } as DnsRecord;
    const answers = isTruncated ? [] : [record];
    return encodeMessage({ ...query, response: true, truncated: isTruncated, answers });
  };
  const tcp = createServer((socket) =>
    socket.on("data", (bytes: Buffer) => data && socket.write(frame(reply(bytes.subarray(2), false)))),
  );
  const udp = createSocket(server.includes(":") ? "udp6" : "udp4");
  udp.on("message", (bytes, from) => udp.send(reply(bytes, truncated), from.port, from.address));
  const port = await listenOnOnePort(tcp, udp, server);
  onTestFinished(() => {
    tcp.close();
    udp.close();
  });
  return { server, port, name: "web.example", type: "ANY" };
}

test.each([
  { kind: "A", address: "192.0.2.1" },
  { kind: "AAAA", address: "2001:db8::1" },
  { kind: "CNAME", target: "a\\027b.example" },
  { kind: "PTR", target: "v1\\.2._http._tcp.example" },
  { kind: "MX", preference: 10, exchange: "mail.example" },
  { kind: "SRV", priority: 1, weight: 2, port: 80, target: "a.example" },
  { kind: "TXT", texts: ["a=b", Buffer.from("ü").toString("latin1")] },
  { kind: "CAA", flags: 0, tag: "issue", value: "ca.example" },
  { kind: "HINFO", cpu: "x", os: "y" },
])("queryDns() returns the fields of $kind in the order of a zone file", async (data) => {
  const { answers } = await queryDns(await serve("127.0.0.1", data));
  expect(JSON.stringify(answers.map((record) => record.data))).toBe(JSON.stringify([data]));
});

const address = { kind: "A", address: "192.0.2.1" };

test.each(["127.0.0.1", "::1"])("queryDns() repeats a truncated query over TCP at %s", async (server) => {
  expect((await queryDns(await serve(server, address, true))).answers).toMatchObject([{ data: address }]);
});

test.each(["a\\.b.example", "a\\032b.example", ""])("queryDns() keeps the name %j", async (name) => {
  const { answers } = await queryDns({ ...(await serve("127.0.0.1", address)), name, type: "TYPE65" });
  expect(answers).toMatchObject([{ name }]);
});

test("queryDns() ends at its timeout over TCP", async () => {
  const query = { ...(await serve("127.0.0.1", undefined)), tcp: true, timeoutMs: 50 };
  await expect(queryDns(query)).rejects.toThrow("no response within 50 ms");
});
