/**
 * One netlink socket and its exchanges. Linux replies to a request before send(2) returns, so every
 * exchange is one synchronous sequence: write, send, read the reply. Two exchanges never overlap on a socket.
 *
 * Only the last message of a batch requests an acknowledgement; Linux reports failures in any case, by sequence
 * number. The receive buffer (`receiveBufferBytes`) holds the errors of a whole batch (`batchMax` errors of at
 * most 1.3 KiB each including overhead), so no reply is lost.
 */

import { FabricError } from "../../base/errors/index.ts";
import { nextId } from "../../base/queue/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import { bindSocket, closeDescriptor, openSocket, receive, send, setSocketOption } from "../libc/libc.ts";
import { refusal } from "../refusal.ts";
import { addressFamily, flag, messageType } from "./constants.ts";
import { type NetlinkMessage, readMessages, readVerdict, type Verdict } from "./message-reader.ts";
import { MessageWriter } from "./message-writer.ts";

/** Maximum number of requests per batch. */
export const batchMax = 1024;
/** Maximum size of a batch, below SO_SNDBUF. */
export const batchMaxBytes = 256 * 1024;
/** Send buffer of a netlink socket. */
export const sendBufferBytes = 1024 * 1024;
/** Receive buffer of a netlink socket. */
export const receiveBufferBytes = 4 * 1024 * 1024;
/** Maximum wait for a reply; Linux may hold a lock while it serves other requests. */
export const answerTimeoutMs = 5000;
/** Maximum number of attempts to read a table that changes while it is read. */
export const dumpAttemptsMax = 10;
/** Linux sends at most 32 KiB per datagram to a reader with this buffer. */
const readBytes = 64 * 1024;

const rawSocket = 3;
const solSocket = 1;
const solNetlink = 270;
const socketOption = { receiveTimeout: 20 };
const bufferOption = { send: { plain: 7, forced: 32 }, receive: { plain: 8, forced: 33 } };
const netlinkOption = { cappedAck: 10, extendedAck: 11, strictDumps: 12 };
const errnoInterrupted = 4;

export interface DescriptorOptions {
  /** NETLINK_*, default NETLINK_ROUTE. */
  readonly protocol?: number;
  /** Mask of the subscribed groups. */
  readonly groups?: number;
  readonly typeFlags?: number;
}

/** A process without CAP_NET_ADMIN, such as a server, gets at most the size that the host allows everyone. */
function setBuffer(fd: number, direction: keyof typeof bufferOption, bytes: number): void {
  const { plain, forced } = bufferOption[direction];
  try {
    setSocketOption(fd, solSocket, forced, int32(bytes));
  } catch {
    setSocketOption(fd, solSocket, plain, int32(bytes));
  }
}

/** Opens a bound descriptor in the current namespace. */
export function openNetlinkDescriptor(bufferBytes: number, options: DescriptorOptions = {}): number {
  const { protocol = 0, groups = 0, typeFlags = 0 } = options;
  const fd = openSocket(addressFamily.netlink, rawSocket | typeFlags, protocol);
  try {
    setBuffer(fd, "receive", bufferBytes);
    const address = Buffer.alloc(12);
    address.writeUInt16LE(addressFamily.netlink, 0);
    address.writeUInt32LE(groups, 8);
    bindSocket(fd, address);
    return fd;
  } catch (error) {
    closeDescriptor(fd);
    throw error;
  }
}

/** Sends and receives datagrams; both methods return a length or the negative errno. */
export interface NetlinkChannel {
  send(bytes: Uint8Array): number;
  /** Receives one datagram; returns its full length even when the buffer was too short. */
  receive(buffer: Uint8Array): number;
  close(): void;
}

/**
 * Belongs permanently to the namespace in which it is opened. The protocol is one of NETLINK_*, default NETLINK_ROUTE.
 * @throws KERNEL_REFUSED
 */
export function openChannel(protocol = 0): NetlinkChannel {
  const fd = openNetlinkDescriptor(receiveBufferBytes, { protocol });
  const timeout = Buffer.alloc(16);
  timeout.writeBigInt64LE(BigInt(Math.floor(answerTimeoutMs / 1000)), 0);
  setSocketOption(fd, solSocket, socketOption.receiveTimeout, timeout);
  setBuffer(fd, "send", sendBufferBytes);
  for (const option of Object.values(netlinkOption)) setSocketOption(fd, solNetlink, option, int32(1));
  return channelOf(fd);
}

export function channelOf(fd: number): NetlinkChannel {
  let isClosed = false;
  return {
    send: (bytes) => send(fd, bytes, bytes.length),
    receive: (buffer) => receive(fd, buffer),
    close: () => {
      if (!isClosed) closeDescriptor(fd);
      isClosed = true;
    },
  };
}

export class NetlinkSocket {
  readonly #channel: NetlinkChannel;
  readonly #buffer = Buffer.allocUnsafeSlow(readBytes);
  #sequence = 0;
  readonly writer = new MessageWriter();

  constructor(channel: NetlinkChannel) {
    this.#channel = channel;
  }

  close(): void {
    this.#channel.close();
  }

  nextSequence(): number {
    this.#sequence = nextId(this.#sequence);
    return this.#sequence;
  }

  /** Sends one request and returns its reply; undefined when Linux only acknowledged. @throws KERNEL_REFUSED */
  ask(what: string, type: number, write: (writer: MessageWriter) => void): NetlinkMessage | undefined {
    const sequence = this.#start(type, flag.request | flag.ack, write);
    let answer: NetlinkMessage | undefined;
    for (;;) {
      for (const message of this.#read(what)) {
        if (message.sequence !== sequence) continue;
        if (message.type !== messageType.error) {
          answer ??= { ...message, body: Buffer.from(message.body) };
          continue;
        }
        throwIfRefused(what, readVerdict(message));
        return answer;
      }
    }
  }

  /**
   * Reads a whole table. A table that changed meanwhile (NLM_F_DUMP_INTR) is read again.
   * @throws KERNEL_DUMP_INTERRUPTED after `dumpAttemptsMax`, KERNEL_REFUSED
   */
  dump<T>(
    what: string,
    type: number,
    write: (writer: MessageWriter) => void,
    read: (body: Buffer) => T | undefined,
  ): T[] {
    for (let attempt = 0; attempt < dumpAttemptsMax; attempt++) {
      const entries = this.#dumpOnce(what, type, write, read);
      if (entries) return entries;
    }
    throw new FabricError(
      "KERNEL_DUMP_INTERRUPTED",
      `${what}: the table changed during each of ${dumpAttemptsMax} readings; another program keeps rewriting it`,
    );
  }

  /**
   * Reads a table that is too large to keep, one datagram at a time. Entries that change meanwhile may be missing. The
   * bodies are valid until the next step, and no other exchange may use this socket before the end.
   * @throws KERNEL_REFUSED
   */
  *pages(what: string, type: number, write: (writer: MessageWriter) => void): Generator<readonly Buffer[]> {
    const sequence = this.#start(type, flag.request | flag.dump, write);
    for (let isDone = false; !isDone;) {
      const bodies: Buffer[] = [];
      for (const message of this.#read(what)) {
        if (message.sequence !== sequence) continue;
        isDone = message.type === messageType.done || message.type === messageType.error;
        if (isDone) throwIfRefused(what, readVerdict(message));
        else bodies.push(message.body);
      }
      yield bodies;
    }
  }

  #dumpOnce<T>(
    what: string,
    type: number,
    write: (writer: MessageWriter) => void,
    read: (body: Buffer) => T | undefined,
  ): T[] | undefined {
    const sequence = this.#start(type, flag.request | flag.dump, write);
    const entries: T[] = [];
    let isConsistent = true;
    for (;;) {
      for (const message of this.#read(what)) {
        if (message.sequence !== sequence) continue;
        if (message.flags & flag.dumpInterrupted && message.type !== messageType.error) isConsistent = false;
        if (message.type === messageType.done || message.type === messageType.error) {
          throwIfRefused(what, readVerdict(message));
          return isConsistent ? entries : undefined;
        }
        const entry = read(message.body);
        if (entry !== undefined) entries.push(entry);
      }
    }
  }

  #start(type: number, flags: number, write: (writer: MessageWriter) => void): number {
    const sequence = this.nextSequence();
    this.writer.reset();
    write(this.writer.begin(type, flags, sequence));
    this.writer.end();
    this.#send("ask Linux");
    return sequence;
  }

  /** Sends the writer's contents; `lastSequence` is that of its last message. Returns the failures. */
  sendBatch(what: string, lastSequence: number): ReadonlyMap<number, Verdict> {
    const failures = new Map<number, Verdict>();
    this.writer.flag(flag.ack);
    this.#send(what);
    for (;;) {
      for (const message of this.#read(what)) {
        if (message.type !== messageType.error) continue;
        const verdict = readVerdict(message);
        if (verdict.errno !== 0) failures.set(message.sequence, verdict);
        if (message.sequence === lastSequence) return failures;
      }
    }
  }

  #send(what: string): void {
    const sent = this.#channel.send(this.writer.bytes);
    if (sent < 0) throw refusal(what, -sent);
  }

  /** Reads the messages of the next datagram. */
  *#read(what: string): Generator<NetlinkMessage> {
    let length = this.#channel.receive(this.#buffer);
    while (length === -errnoInterrupted) length = this.#channel.receive(this.#buffer);
    if (length < 0) throw noAnswer(what, -length);
    if (length > this.#buffer.length) throw noAnswer(what, 0);
    yield* readMessages(this.#buffer.subarray(0, length));
  }
}

function throwIfRefused(what: string, { errno, sentence }: Verdict): void {
  if (errno !== 0) throw refusal(what, errno, sentence);
}

function noAnswer(what: string, errno: number): FabricError {
  const cause = errno === 0 ? {} : { cause: refusal("receive", errno) };
  return new FabricError(
    "KERNEL_NO_ANSWER",
    `${what}: Linux sent no complete reply within ${formatDuration(answerTimeoutMs)}; look for a stuck network driver in dmesg`,
    cause,
  );
}

function int32(value: number): Uint8Array {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32LE(value);
  return bytes;
}
