/** Small questions to nftables over NETLINK_NETFILTER, which need no nft process (linux/netfilter/nf_tables.h). */
import { isFabricError } from "../../base/errors/index.ts";
import { refusedErrno } from "../refusal.ts";
import { nftables } from "./constants.ts";
import { readAttributes } from "./message-reader.ts";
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

const typeOf = (message: number) => (nftables.subsystem << 8) | message;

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
  const [number] = nftFamilies.entries().find(([, each]) => each === family) ?? [];
  if (number === undefined) return false;
  try {
    socket().ask(`find nftables table ${family} ${name}`, typeOf(nftables.getTable), (writer) =>
      writer.u32(number).attributeText(nftables.tableName, name),
    );
    return false;
  } catch (error) {
    if (isFabricError(error)) return refusedErrno(error) === "ENOENT";
    throw error;
  }
}
