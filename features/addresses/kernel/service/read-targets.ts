/** Reads where the kernel's balancing table sends connections, for `heddle trace`. */
import { familyOf, type Ip } from "../../../../base/addr/index.ts";
import type { Kernel } from "../../../../kernel/index.ts";
import { declared } from "../../declared.ts";

/** A single value, or a concatenation. */
type Tuple = string | { readonly concat?: readonly unknown[] };

const partsOf = (tuple: Tuple) => (typeof tuple === "string" ? [tuple] : (tuple.concat ?? []));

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
  const valuesIn = (name: string, ...start: readonly unknown[]) =>
    (objects.find(({ map }) => map?.name === `${name}${familyOf(address)}`)?.map?.elem ?? [])
      .filter(([key]) => start.every((part, at) => partsOf(key)[at] === part))
      .map(([, value]) => String(partsOf(value)[0]));
  if (valuesIn("services", address, port).length > 0)
    return [...new Set(valuesIn("instances", address, port))];
  return valuesIn("whole", address).length > 0 ? [...new Set(valuesIn("hosts", address))] : [];
}
