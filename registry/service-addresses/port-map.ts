/**
 * The metadata `heddle-virtual-ports`: which port of a service address leads to which port of an instance. Entries are
 * separated by commas or blanks:
 *
 *   80          to the instance's port
 *   443=https   to its port of that name
 *   8080=9000   to that port
 *
 * Without the metadata, each port of the instance has its own number. Each instance has its own map, so instances with
 * ports chosen by a scheduler share one port of the address. Invalid entries, and names that the instance does not
 * have, are ignored.
 */
import type { ServiceRecord } from "../model.ts";

/** Maximum number of ports of an address. */
export const virtualPortsMax = 64;
const portMax = 65_535;
/** 64 entries with names of ports fit. */
const textMax = 8192;

/** Port of the address → port of the instance. */
export function portMap(
  text: string | undefined,
  { port, ports = [] }: Pick<ServiceRecord, "port" | "ports">,
): ReadonlyMap<number, number> {
  const entries = (text ?? "").slice(0, textMax).split(/[\s,]+/);
  const requested = entries.filter((entry) => entry !== "");
  const own = [...(isPort(port) ? [port] : []), ...ports.map((each) => each.port).filter(isPort)];
  const pairs = requested.length === 0 ? own.map((each) => [each, each] as const) : requested.flatMap(pairOf);
  return new Map(pairs.slice(0, virtualPortsMax));

  function pairOf(entry: string): (readonly [number, number])[] {
    const [, front = "", target] = /^(\d{1,5})(?:=(.+))?$/.exec(entry) ?? [];
    const reached = target === undefined ? port : portOf(target);
    return isPort(Number(front)) && isPort(reached) ? [[Number(front), reached]] : [];
  }

  function portOf(target: string): number {
    if (/^\d{1,5}$/.test(target)) return Number(target);
    return ports.find(({ name }) => name.toLowerCase() === target.toLowerCase())?.port ?? 0;
  }
}

function isPort(port: number): boolean {
  return port > 0 && port <= portMax;
}
