/**
 * Receives Linux notifications on Node's own event loop. Node does not support netlink sockets, but it can read
 * a stream from a unix socket. So a unix socket is created and replaced by the netlink socket (dup3(2)) before
 * the event loop polls it. epoll then reports changes at once, and an idle subscription costs nothing.
 *
 * One read returns one datagram, which contains whole messages. When notifications were lost, the read fails
 * with ENOBUFS. The subscription then restarts and reports the loss; the reader needs a dump to find the missed
 * changes.
 */
import { Socket } from "node:net";
import { systemClock } from "../../base/clock/index.ts";
import { guardEvents, reportDefect } from "../../base/defects/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { closeDescriptor, openSocket, receive, replaceDescriptor } from "../libc/libc.ts";
import { addressFamily } from "./constants.ts";
import { type NetlinkMessage, readMessages } from "./message-reader.ts";
import { channelOf, NetlinkSocket, openNetlinkDescriptor } from "./netlink-socket.ts";

/** The subscribed groups and the callbacks. */
export interface NotificationSource {
  /** NETLINK_* */
  readonly protocol: number;
  /** Mask of the protocol's groups. */
  readonly groups: number;
  /** Delay before a broken subscription restarts, so that a permanent error does not cause a busy loop. */
  readonly restartDelayMs: number;
  /** Reading pauses above this rate. Linux queues further messages, and then drops them. */
  readonly messagesPerSecondMax?: number;
  /**
   * Node reads one datagram per turn of its event loop, which is too few while the turns are long. This many more are read
   * with it. Default: none.
   */
  readonly furtherDatagramsMax?: number;
  /** Sends requests on each new socket, before it is read. */
  configure?(socket: NetlinkSocket): void;
  onMessage(message: NetlinkMessage): void;
  /** Notifications were lost, and the subscription is active again. */
  lost(): void;
}

const action = "read a notification of the kernel";
const nonBlocking = 0x800;
const unixStream = 1;
const eAgain = 11;
/** As much as Node reads at once. */
const datagramBytesMax = 64 * 1024;
/** Short, so that other work never waits for many messages. */
const paceWindowMs = 20;
/**
 * Queue of notifications; after an overrun Heddle reads all tables again.
 *
 * Size of Linux's queue while the event loop is busy: about a thousand link changes. Further notifications are lost.
 */
export const queueBytes = 1024 * 1024;

let readBuffer: Buffer | undefined;

/**
 * Notifies the source of changes until the signal aborts. `withinNamespace` runs its action in the subscribed
 * namespace. @throws KERNEL_REFUSED when the first subscription fails
 */
export function subscribe(
  source: NotificationSource,
  signal: AbortSignal,
  withinNamespace: <T>(action: () => T) => T,
): void {
  if (signal.aborted) return;
  const { protocol, groups } = source;
  const options = { protocol, groups, typeFlags: nonBlocking };
  const { socket, fd } = openStream(
    withinNamespace(() => openNetlinkDescriptor(queueBytes, options)),
    source,
  );
  const pace = pacer(socket, source.messagesPerSecondMax);
  const stop = () => socket.destroy();
  signal.addEventListener("abort", stop, { once: true });
  socket.on("data", (bytes: Buffer) => pace(report(bytes, source) + reportFurther(fd, source, socket)));
  // `lost` reports it after the close that follows.
  socket.on("error", () => {});
  socket.on("close", () => {
    signal.removeEventListener("abort", stop);
    if (!signal.aborted) resubscribe();
  });

  function resubscribe(): void {
    systemClock.setTimer(source.restartDelayMs, () => {
      try {
        subscribe(source, signal, withinNamespace);
      } catch (error) {
        // A lack of descriptors has its own row in the status.
        if (!isFabricError(error)) reportDefect(action, error);
        return resubscribe();
      }
      source.lost();
    });
  }
}

/** Returns a function that counts messages, and pauses the socket for the rest of a window that is used up. */
function pacer(socket: Socket, perSecondMax: number | undefined): (messages: number) => void {
  if (perSecondMax === undefined) return () => undefined;
  let endMs = 0;
  let count = 0;
  return (messages) => {
    const nowMs = systemClock.monotonicMs();
    if (nowMs >= endMs) {
      endMs = nowMs + paceWindowMs;
      count = 0;
    }
    count += messages;
    if (count < (perSecondMax * paceWindowMs) / 1000) return;
    socket.pause();
    systemClock.setTimer(endMs - nowMs, () => socket.resume());
  };
}

function openStream(
  netlinkFd: number,
  source: NotificationSource,
): { readonly socket: Socket; readonly fd: number } {
  try {
    source.configure?.(new NetlinkSocket(channelOf(netlinkFd)));
    const fd = openSocket(addressFamily.unix, unixStream, 0);
    const socket = guardEvents(action, new Socket({ fd, readable: true, writable: false }));
    replaceDescriptor(netlinkFd, fd);
    return { socket, fd };
  } finally {
    closeDescriptor(netlinkFd);
  }
}

/** Returns the number of messages. */
function reportFurther(fd: number, source: NotificationSource, socket: Socket): number {
  const { furtherDatagramsMax = 0 } = source;
  if (furtherDatagramsMax === 0) return 0;
  readBuffer ??= Buffer.alloc(datagramBytesMax);
  let count = 0;
  for (let read = 0; read < furtherDatagramsMax && !socket.destroyed; read++) {
    const length = receive(fd, readBuffer);
    if (length === -eAgain) break;
    if (length < 0 || length > datagramBytesMax) source.lost();
    else count += report(Buffer.from(readBuffer.subarray(0, length)), source);
  }
  return count;
}

/** Returns the number of messages. */
function report(bytes: Buffer, source: NotificationSource): number {
  let count = 0;
  try {
    for (const message of readMessages(bytes)) {
      count++;
      source.onMessage(message);
    }
  } catch (error) {
    if (!isFabricError(error)) reportDefect(action, error);
    source.lost();
  }
  return count;
}
