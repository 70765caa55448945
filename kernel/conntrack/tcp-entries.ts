/** Finds single TCP entries of conntrack by the tuple of either direction, and changes them. Loaded on demand. */
import { flag } from "../netlink/constants.ts";
import type { MessageWriter } from "../netlink/message-writer.ts";
import type { NetlinkSocket } from "../netlink/netlink-socket.ts";
import { refusal } from "../refusal.ts";
import type { FlowTuple, TcpEntries } from "./flow.ts";
import { writeFlowLookup } from "./flow-codec.ts";
import { writeTcpFlags } from "./liberal-flows.ts";

const messageType = { change: 0x100, get: 0x101 } as const;
/** CTA_TIMEOUT */
const timeoutAttribute = 7;
const errnoNoEntry = 2;
/** The replies to a batch must fit the socket's buffer. */
const batchMax = 16;

export function tcpEntries(socket: () => NetlinkSocket): TcpEntries {
  const change = (tuples: readonly FlowTuple[], write: (writer: MessageWriter) => void) =>
    send(socket(), "change a flow", messageType.change, tuples, write);
  return {
    missing: (tuples) => send(socket(), "find a flow", messageType.get, tuples, () => undefined),
    setTimeouts(tuples, seconds) {
      const timeout = Buffer.alloc(4);
      timeout.writeUInt32BE(seconds);
      change(tuples, (to) => to.attribute(timeoutAttribute, timeout));
    },
    settle: (tuples) => change(tuples, (to) => writeTcpFlags(to, "settled")),
    makeLiberal: (tuples) => change(tuples, (to) => writeTcpFlags(to, "liberal")),
  };
}

/** Sends one request per tuple, and returns the tuples without an entry. */
function send<T extends FlowTuple>(
  socket: NetlinkSocket,
  what: string,
  type: number,
  tuples: readonly T[],
  writeRest: (writer: MessageWriter) => void,
): T[] {
  const { writer } = socket;
  const missing: T[] = [];
  for (let start = 0; start < tuples.length; start += batchMax) {
    const sent = new Map<number, T>();
    let sequence = 0;
    writer.reset();
    for (const tuple of tuples.slice(start, start + batchMax)) {
      sequence = socket.nextSequence();
      sent.set(sequence, tuple);
      writeFlowLookup(writer.begin(type, flag.request, sequence), "tcp", reversed(tuple));
      writeRest(writer);
      writer.end();
    }
    for (const [failed, { errno, sentence }] of socket.sendBatch(what, sequence)) {
      const tuple = sent.get(failed);
      if (errno !== errnoNoEntry) throw refusal(what, errno, sentence);
      if (tuple) missing.push(tuple);
    }
  }
  return missing;
}

function reversed({ source, sourcePort, destination, destinationPort }: FlowTuple): FlowTuple {
  return {
    source: destination,
    sourcePort: destinationPort,
    destination: source,
    destinationPort: sourcePort,
  };
}
