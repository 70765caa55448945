/**
 * The names of Heddle's nftables tables. A feature declares its own in its `declared.ts`, and this file declares those that
 * belong to no feature.
 *
 * Only a declared table is ever changed or removed. A diagnosis, which knows no features, goes by the reserved name.
 */
import { fabricSettings } from "../../base/tenancy/index.ts";
import type { NftTopic } from "../../kernel/index.ts";

export interface TableName {
  readonly family: "inet" | "bridge";
  readonly name: "heddle" | `heddle_${string}`;
}

export interface DeclaredTable extends TableName {
  /** The kind of thing that it contains, as the table of ownership calls it. */
  readonly holds: string;
  /** It counts and samples the packets that it refuses (nft/refusals.ts). */
  readonly refuses?: true;
}

export const coreTables = {
  packets: {
    family: "inet",
    name: "heddle",
    holds: "a network, with its pools and its rules in the kernel",
    refuses: true,
  },
  frames: {
    family: "bridge",
    name: "heddle",
    holds: "a network, with its pools and its rules in the kernel",
    refuses: true,
  },
  etcd: {
    family: "inet",
    name: "heddle_etcd",
    holds: fabricSettings,
  },
} as const satisfies Record<string, DeclaredTable>;

/** True for every name that a `TableName` can have. */
export function isReservedTable(family: string, name: string): boolean {
  return (family === "inet" || family === "bridge") && /^heddle(?:_|$)/.test(name);
}

/** Returns `FAMILY NAME`, as commands of nft(8) name a table. */
export function tablePath({ family, name }: TableName): `${string} ${string}` {
  return `${family} ${name}`;
}

export function tableTopic(table: TableName): NftTopic {
  return `nft ${tablePath(table)}`;
}
