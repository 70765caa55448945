/** Reads where the kernel's balancing table sends connections, for `heddle trace`. */
import { familyOf, type Ip } from "../../../../base/addr/index.ts";
import type { Kernel } from "../../../../kernel/index.ts";
import { declared } from "../../declared.ts";

interface Tuple {
  readonly concat?: readonly unknown[];
}

interface ListedObject {
  readonly map?: { readonly name: string; readonly elem?: readonly (readonly [Tuple, Tuple])[] };
}

/** Returns the addresses of the instances behind a port of a service address. @throws as `Kernel.nftTable` */
export async function readServiceTargets(
  kernel: Pick<Kernel, "nftTable">,
  address: Ip,
  port: number,
): Promise<readonly string[]> {
  const { family, name: table } = declared.tables.services;
  const objects = ((await kernel.nftTable(family, table)) ?? []) as readonly ListedObject[];
  const valuesIn = (name: string) =>
    (objects.find(({ map }) => map?.name === `${name}${familyOf(address)}`)?.map?.elem ?? [])
      .filter(([{ concat: key = [] }]) => key[0] === address && key[1] === port)
      .map(([, value]) => value);
  if (valuesIn("services").length === 0) return [];
  return [...new Set(valuesIn("instances").map(({ concat = [] }) => String(concat[0])))];
}
