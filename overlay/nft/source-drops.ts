/** Reads how many packets each row of source-table.ts has dropped, for `heddle trace`. */
import type { Kernel } from "../../kernel/index.ts";
import { nftFamily, nftTableName } from "../entry/ownership.ts";
import { frameFamily } from "./segment.ts";
import { sourceTable } from "./source-table.ts";

export interface SourceDrops {
  /** The comment of the rules. */
  readonly name: string;
  /** The packets that the rules match. */
  readonly text: string;
  /** Counted since the chain of the rules last changed. */
  readonly packets: number;
}

interface ListedObject {
  readonly rule?: {
    readonly comment?: string;
    readonly expr: readonly { readonly counter?: { readonly packets?: number } }[];
  };
}

/** Leaves out the rows that have dropped nothing. @throws as `Kernel.nftTable` */
export async function readSourceDrops(kernel: Pick<Kernel, "nftTable">): Promise<SourceDrops[]> {
  const tables = await Promise.all(
    [nftFamily, frameFamily].map((family) => kernel.nftTable(family, nftTableName)),
  );
  const objects = tables.flatMap((table = []) => table as readonly ListedObject[]);
  return sourceTable.flatMap(({ name, from, to }) => {
    const statements = objects.flatMap(({ rule }) => (rule?.comment === name ? rule.expr : []));
    const packets = statements.reduce((sum, { counter }) => sum + (counter?.packets ?? 0), 0);
    return packets === 0 ? [] : [{ name, text: `source: ${from.text}; destination: ${to.text}`, packets }];
  });
}
