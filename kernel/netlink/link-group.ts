/**
 * Deletes several links in one request. Each deletion waits for every reader of network devices in Linux (RCU),
 * about 16 ms, also when requests are pipelined. A link group (IFLA_GROUP, ip-link(8)) needs only one wait: 20
 * veth pairs take 32 ms instead of 330.
 *
 * Invariants:
 * - The deleted group contains only the given links, because its number was unused.
 * - Linux deletes either all links of a group or, when it refuses one of them, none.
 */
import { randomInt } from "node:crypto";
import { flag, ifla, messageType } from "./constants.ts";
import { writeLinkChange, writeLinkHeader, writeLinkQuery } from "./link-codec.ts";
import { readAttributes, readU32 } from "./message-reader.ts";
import type { NetlinkSocket } from "./netlink-socket.ts";

const headerLength = 16;
/** Administrators number link groups from 0 up; Heddle's numbers are far above those. */
const groupMin = 0x68640000;
const groupMax = 0x6864ffff;
const noSuchDevice = 19;

/**
 * Missing links count as deleted. Returns false when Linux refused; all links then remain, in their original
 * groups. @throws KERNEL_DUMP_INTERRUPTED, KERNEL_NO_ANSWER, KERNEL_REFUSED
 */
export function deleteTogether(socket: NetlinkSocket, indexes: ReadonlySet<number>): boolean {
  const groups = groupsOf(socket);
  const before = [...groups].filter(([index]) => indexes.has(index));
  if (before.length === 0) return true;
  const group = freeGroup(new Set(groups.values()), () => randomInt(groupMin, groupMax + 1));
  const moved = before.map(([index]) => [index, group] as const);
  if (regroup(socket, moved) && deleteGroup(socket, group)) return true;
  regroup(socket, before);
  return false;
}

/** Returns an unused group number. */
export function freeGroup(used: ReadonlySet<number>, next: () => number): number {
  let group = next();
  while (used.has(group)) group = next();
  return group;
}

/** The group of each link, by index. */
function groupsOf(socket: NetlinkSocket): ReadonlyMap<number, number> {
  const entries = socket.dump(
    "list link groups",
    messageType.getLink,
    (writer) => writeLinkQuery(writer),
    (body) => [body.readInt32LE(4), readU32(readAttributes(body, headerLength), ifla.group) ?? 0] as const,
  );
  return new Map(entries);
}

/** Returns false when an existing link could not be moved. */
function regroup(
  socket: NetlinkSocket,
  links: readonly (readonly [index: number, group: number])[],
): boolean {
  let last = 0;
  socket.writer.reset();
  for (const [index, group] of links) {
    last = socket.nextSequence();
    socket.writer.begin(messageType.setLink, flag.request, last);
    writeLinkChange(socket.writer, index, { group });
    socket.writer.end();
  }
  const failures = [...socket.sendBatch("set link groups", last).values()];
  return failures.every(({ errno }) => errno === noSuchDevice);
}

/** Also returns true when the group is empty. */
function deleteGroup(socket: NetlinkSocket, group: number): boolean {
  const sequence = socket.nextSequence();
  socket.writer.reset();
  writeLinkHeader(socket.writer.begin(messageType.deleteLink, flag.request, sequence), 0);
  socket.writer.attributeU32(ifla.group, group).end();
  const { errno } = socket.sendBatch("delete links", sequence).get(sequence) ?? { errno: 0 };
  return errno === 0 || errno === noSuchDevice;
}
