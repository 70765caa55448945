/**
 * Sends one query to one name server. A reply is accepted only if it comes from the queried address and port (the
 * socket is connected), has the query's id and repeats its question. Other messages are ignored until the time limit.
 * Each UDP query has its own socket and therefore its own source port (RFC 5452).
 *
 * Servers may return the question in another case (RFC 4343 section 4.1). A caller that mixes the case to detect forged
 * replies checks it in `accept`.
 */

import { createSocket } from "node:dgram";
import { connect } from "node:net";
import type { Clock } from "../../base/clock/index.ts";
import { guardEvents } from "../../base/defects/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import { FrameReader, frame } from "../listen/frames.ts";
import { decodeMessage } from "../wire/decode.ts";
import { encodeMessage } from "../wire/encode.ts";
import { type Message, messageBytesMax } from "../wire/message.ts";
import { lowerName } from "../wire/name.ts";
import { typeName } from "../wire/numbers.ts";

export interface NameServer {
  /** Numeric address; a link-local IPv6 address may have a zone. */
  readonly address: string;
  readonly port: number;
  /** Set for DNS over TLS (RFC 7858): the name that the certificate must contain. */
  readonly tlsName?: string;
  /** Set if a forwarder must not ask the server over UDP. */
  readonly isTcpOnly?: true;
}

export interface Codec {
  encode(message: Message): Uint8Array;
  /** @throws any error for a malformed message */
  decode(bytes: Uint8Array): Message;
}

export const ownCodec: Codec = { encode: encodeMessage, decode: decodeMessage };

interface ExchangeOptions {
  readonly timeoutMs: number;
  readonly clock: Clock;
  readonly codec?: Codec;
  /** Replies that it rejects are ignored. */
  readonly accept?: (reply: Message) => boolean;
}

/** @throws DNS_QUERY_FAILED */
export function exchangeUdp(server: NameServer, query: Message, options: ExchangeOptions): Promise<Message> {
  const { codec = ownCodec } = options;
  const bytes = codec.encode(query);
  return new Promise((resolve, reject) => {
    const socket = guardEvents(
      "read a DNS reply",
      createSocket(server.address.includes(":") ? "udp6" : "udp4"),
    );
    const settle = (finish: () => void) => {
      timer.cancel();
      socket.removeAllListeners();
      socket.on("error", () => {});
      socket.close();
      finish();
    };
    const fail = (why: string, cause?: unknown) =>
      settle(() => reject(queryFailed(server, query, why, cause)));
    const timer = options.clock.setTimer(options.timeoutMs, () =>
      fail(`no response within ${formatDuration(options.timeoutMs)}`),
    );
    socket.on("error", (error) => fail(error.message, error));
    socket.on("message", (data) => {
      const reply = readReply(data, query, codec);
      if (reply && options.accept?.(reply) !== false) settle(() => resolve(reply));
    });
    socket.on("connect", () => socket.send(bytes));
    socket.connect(server.port, server.address);
  });
}

/** @throws DNS_QUERY_FAILED */
export function exchangeTcp(server: NameServer, query: Message, options: ExchangeOptions): Promise<Message> {
  const { codec = ownCodec } = options;
  const bytes = codec.encode(query);
  return new Promise((resolve, reject) => {
    const frames = new FrameReader(messageBytesMax);
    const socket = guardEvents("read a DNS reply", connect({ host: server.address, port: server.port }));
    const settle = (finish: () => void) => {
      timer.cancel();
      socket.destroy();
      finish();
    };
    const fail = (why: string, cause?: unknown) =>
      settle(() => reject(queryFailed(server, query, why, cause)));
    const timer = options.clock.setTimer(options.timeoutMs, () =>
      fail(`no response within ${formatDuration(options.timeoutMs)}`),
    );
    socket.on("error", (error) => fail(error.message, error));
    socket.on("close", () => fail("the server closed the connection"));
    socket.on("connect", () => socket.write(frame(bytes)));
    socket.on("data", (chunk: Buffer) => {
      const messages = frames.push(chunk);
      if (!messages) fail("it sent an empty message");
      const reply = messages
        ?.map((message) => readReply(message, query, codec))
        .find((message) => message !== undefined);
      if (reply) settle(() => resolve(reply));
    });
  });
}

export function readReply(bytes: Uint8Array, query: Message, codec = ownCodec): Message | undefined {
  let reply: Message;
  try {
    reply = codec.decode(bytes);
  } catch {
    return undefined;
  }
  const [question] = query.questions;
  const [repeated] = reply.questions;
  const same =
    lowerName(question?.name ?? "") === lowerName(repeated?.name ?? "") &&
    question?.type === repeated?.type &&
    question?.class === repeated?.class;
  /** A server that could not parse the query may omit the question. */
  const unparsed = reply.questions.length === 0 && reply.rcode !== 0;
  return reply.response && reply.id === query.id && (same || unparsed) ? reply : undefined;
}

export function queryFailed(server: NameServer, query: Message, why: string, cause?: unknown): FabricError {
  const [question] = query.questions;
  const what = question ? `${question.name || "."} ${typeName(question.type)}` : "a question";
  return new FabricError(
    "DNS_QUERY_FAILED",
    `query ${server.address} port ${server.port} for ${what}: ${why}; check that a DNS server listens there`,
    { cause, details: { server: server.address, port: server.port } },
  );
}
