/** Imitates nft 1.1.2 and later, which describe the key of `set { type ipv4_addr; }` in a way that crashes earlier versions. */
import { netfilterProtocol } from "../../kernel/conntrack/flows.ts";
import { flag, nftables } from "../../kernel/netlink/constants.ts";
import { NetlinkSocket, openChannel } from "../../kernel/netlink/netlink-socket.ts";
import { familyNumber, typeOf } from "../../kernel/netlink/nft-queries.ts";
import { run } from "./command.ts";

const message = { newSet: 9, beginBatch: 16, endBatch: 17 } as const;
const nfta = { table: 1, name: 2, keyType: 4, keyLength: 5, id: 10, userData: 13 } as const;
/** Type, length and value: the key's `typeof` is a constant, which earlier versions have no parser for. */
const userData = Buffer.from([3, 8, 0, 4, 4, 0, 0, 0, 1, 0]);

/** Adds a table of family `inet` with such a set, in the namespace of this thread. */
export function addSetOfNewerNft(table: string): void {
  run(["nft", `add table inet ${table}`]);
  const socket = new NetlinkSocket(openChannel(netfilterProtocol));
  const { writer } = socket;
  const sequence = socket.nextSequence();
  const boundary = (type: number) =>
    writer.begin(type, flag.request, sequence).u16(0).u8(0).u8(nftables.subsystem).end();
  const number = (value: number) => Buffer.from([0, 0, 0, value]);
  writer.reset();
  boundary(message.beginBatch);
  writer
    .begin(typeOf(message.newSet), flag.request | flag.create | flag.ack, sequence)
    .u32(familyNumber("inet"));
  writer.attributeText(nfta.table, table).attributeText(nfta.name, "banned");
  writer
    .attribute(nfta.keyType, number(7))
    .attribute(nfta.keyLength, number(4))
    .attribute(nfta.id, number(1));
  writer.attribute(nfta.userData, userData).end();
  boundary(message.endBatch);
  const failure = socket.sendBatch("add a set", sequence).get(sequence);
  socket.close();
  if (failure) throw new Error(`add a set as a newer nft would: ${failure.errno}`);
}
