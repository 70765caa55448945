/** Small questions to nftables over NETLINK_NETFILTER, which need no nft process (linux/netfilter/nf_tables.h). */
import { isFabricError } from "../../base/errors/index.ts";
import { refusedErrno } from "../refusal.ts";
import { nftables } from "./constants.ts";
import { Attributes, readAttributes, readNetworkU64, readU32 } from "./message-reader.ts";
import type { NetlinkSocket } from "./netlink-socket.ts";

/** `struct nfgenmsg`, which starts with the family. */
export const nftHeaderLength = 4;
/** NFPROTO_* by the names of nft(8). */
export const nftFamilies: ReadonlyMap<number, string> = new Map([
  [1, "inet"],
  [2, "ip"],
  [3, "arp"],
  [5, "netdev"],
  [7, "bridge"],
  [10, "ip6"],
]);

/** NFT_MSG_GETSETELEM, and the attributes on the way to an element's key and counter. */
const getElements = 13;
const nfta = {
  tableHandle: 4,
  set: 2,
  elements: 3,
  key: 1,
  value: 1,
  expression: 7,
  data: 2,
  packets: 2,
} as const;

export const familyNumber = (family: string) =>
  nftFamilies.entries().find(([, each]) => each === family)?.[0] ?? 0;
export const typeOf = (message: number) => (nftables.subsystem << 8) | message;

/** Returns the number of transactions so far in the namespace; NaN if Linux does not tell. */
export function readGeneration(socket: () => NetlinkSocket): number {
  try {
    const answer = socket().ask("read the nftables generation", typeOf(nftables.getGeneration), (writer) =>
      writer.zeros(nftHeaderLength),
    );
    const id = answer && readAttributes(answer.body, nftHeaderLength).get(nftables.generationId);
    return id?.length === 4 ? id.readUInt32BE() : Number.NaN;
  } catch (error) {
    if (isFabricError(error)) return Number.NaN;
    throw error;
  }
}

/** Returns true only if Linux says that there is no such table. */
export function isTableAbsent(socket: () => NetlinkSocket, family: string, name: string): boolean {
  if (familyNumber(family) === 0) return false;
  try {
    readTableHandle(socket(), family, name);
    return false;
  } catch (error) {
    if (isFabricError(error)) return refusedErrno(error) === "ENOENT";
    throw error;
  }
}

/** Reads a set of marks with counters; undefined if its table was replaced meanwhile. @throws KERNEL_REFUSED */
export function readSetCounts(socket: NetlinkSocket, family: string, table: string, set: string) {
  const tableHandle = readTableHandle(socket, family, table);
  const pages = socket.dump(
    `list nftables set ${family} ${table} ${set}`,
    typeOf(getElements),
    (writer) =>
      writer.u32(familyNumber(family)).attributeText(nftables.tableName, table).attributeText(nfta.set, set),
    (body) => [...nested(readAttributes(body, nftHeaderLength), nfta.elements).values()].map(readCount),
  );
  const isSameTable = readTableHandle(socket, family, table) === tableHandle;
  return isSameTable ? { tableHandle, packets: new Map(pages.flat()) } : undefined;
}

function readTableHandle(socket: NetlinkSocket, family: string, name: string): number {
  const answer = socket.ask(`find nftables table ${family} ${name}`, typeOf(nftables.getTable), (writer) =>
    writer.u32(familyNumber(family)).attributeText(nftables.tableName, name),
  );
  return (answer && readNetworkU64(readAttributes(answer.body, nftHeaderLength), nfta.tableHandle)) ?? 0;
}

function readCount(bytes: Buffer): readonly [mark: number, packets: number] {
  const element = new Attributes(bytes, 0);
  const counter = nested(nested(element, nfta.expression), nfta.data);
  return [readU32(nested(element, nfta.key), nfta.value) ?? 0, readNetworkU64(counter, nfta.packets) ?? 0];
}

function nested(attributes: Attributes, type: number): Attributes {
  return new Attributes(attributes.get(type) ?? Buffer.alloc(0), 0);
}
