/** Reads where the kernel's balancing table sends connections, for `heddle trace`. */
import { familyOf, type Ip } from "../../base/addr/index.ts";
import type { Kernel } from "../../kernel/index.ts";
import { nftFamily } from "../entry/ownership.ts";
import { servicesTableName } from "./script.ts";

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
  const objects = ((await kernel.nftTable(nftFamily, servicesTableName)) ?? []) as readonly ListedObject[];
  const valuesIn = (name: string) =>
    (objects.find(({ map }) => map?.name === `${name}${familyOf(address)}`)?.map?.elem ?? [])
      .filter(([{ concat: key = [] }]) => key[0] === address && key[1] === port)
      .map(([, value]) => value);
  if (valuesIn("services").length === 0) return [];
  return [...new Set(valuesIn("instances").map(({ concat = [] }) => String(concat[0])))];
}
