/**
 * Adds elements to an nftables set by a netlink batch (linux/netfilter/nfnetlink.h, nf_tables.h). A DNS answer waits for this.
 * nft(8) would take about 2 ms even as a running process, and more with each chain, since it reads the ruleset first.
 * The same socket deletes a table where nft would crash (nft/table-changes.ts).
 *
 * All messages of a batch have one sequence number, so the first reply is the verdict: Linux reports failures before the
 * acknowledgement. Further replies stay in the socket until the next batch, so it must serve nothing else.
 */
import type { NftSetName, TimedElement } from "../kernel.ts";
import { refusal } from "../refusal.ts";
import { flag, nftables } from "./constants.ts";
import type { NetlinkSocket } from "./netlink-socket.ts";
import { familyNumber, nftHeaderLength, typeOf } from "./nft-queries.ts";

const message = {
  deleteTable: 2,
  newElements: 12,
  deleteElements: 14,
  beginBatch: 16,
  endBatch: 17,
} as const;
const nfta = { set: 2, elements: 3, listItem: 1, key: 1, value: 1, timeout: 4 } as const;
const nested = 0x8000;
/** The list of a message must fit into an attribute of 64 KiB, with keys of up to 64 bytes. */
const elementsPerBatchMax = 512;

export class NftBatches {
  readonly #socket: NetlinkSocket;
  /** The sender in the notifications of its changes. */
  readonly port: number;

  /** @throws KERNEL_REFUSED */
  constructor(socket: NetlinkSocket) {
    this.#socket = socket;
    const type = typeOf(nftables.getGeneration);
    this.port =
      socket.ask("read the nftables generation", type, (writer) => writer.zeros(nftHeaderLength))?.port ?? 0;
  }

  /** Calls `onCommitted` after each transaction. @throws KERNEL_REFUSED */
  renew(set: NftSetName, elements: readonly TimedElement[], onCommitted: () => void): void {
    for (let at = 0; at < elements.length; at += elementsPerBatchMax) {
      this.#renew(set, elements.slice(at, at + elementsPerBatchMax));
      onCommitted();
    }
  }

  /** @throws KERNEL_REFUSED */
  deleteTable(family: string, name: string): void {
    this.#commit(`delete nftables table ${family} ${name}`, (sequence) => {
      const { writer } = this.#socket;
      writer.begin(typeOf(message.deleteTable), flag.request | flag.ack, sequence).u32(familyNumber(family));
      writer.attributeText(nftables.tableName, name).end();
    });
  }

  close(): void {
    this.#socket.close();
  }

  /** Adding an element again does not renew it, and deleting a missing one fails. So each is added, deleted and added. */
  #renew({ family, table, set }: NftSetName, elements: readonly TimedElement[]): void {
    const { writer } = this.#socket;
    const lasting = elements.filter(({ timeoutMs }) => timeoutMs > 0);
    const change = (sequence: number, type: number, flags: number, changed = elements) => {
      writer.begin(typeOf(type), flag.request | flags, sequence).u32(familyNumber(family));
      writer.attributeText(nftables.tableName, table).attributeText(nfta.set, set);
      writer.nest(nested | nfta.elements, () => {
        for (const { key, timeoutMs } of changed)
          writer.nest(nested | nfta.listItem, () => {
            writer.nest(nested | nfta.key, () => writer.attribute(nfta.value, key));
            if (type === message.newElements) writer.attribute(nfta.timeout, networkU64(timeoutMs));
          });
      });
      writer.end();
    };
    this.#commit(`add elements to nftables set ${family} ${table} ${set}`, (sequence) => {
      change(sequence, message.newElements, flag.create);
      change(sequence, message.deleteElements, lasting.length > 0 ? 0 : flag.ack);
      if (lasting.length > 0) change(sequence, message.newElements, flag.create | flag.ack, lasting);
    });
  }

  #commit(what: string, write: (sequence: number) => void): void {
    const { writer } = this.#socket;
    const sequence = this.#socket.nextSequence();
    const boundary = (type: number) =>
      writer.begin(type, flag.request, sequence).u16(0).u8(0).u8(nftables.subsystem).end();
    writer.reset();
    boundary(message.beginBatch);
    write(sequence);
    boundary(message.endBatch);
    const failure = this.#socket.sendBatch(what, sequence).get(sequence);
    if (failure) throw refusal(what, failure.errno, failure.sentence);
  }
}

function networkU64(value: number): Uint8Array {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(value));
  return bytes;
}
