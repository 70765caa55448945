/** Tells the address plan whether the silence of a node may be the fault of this server. */
import type { Ip } from "../../base/addr/index.ts";
import type { Contact } from "../../ipam/index.ts";
import type { RegistryReads } from "../../registry/index.ts";

/** A node on the server's own machine has the server's name or address. */
export function nodeContact(
  registry: Pick<RegistryReads, "nodes" | "isLive">,
  server: { readonly name: string; readonly address: Ip },
): Contact {
  const alive = registry.nodes().filter(({ name, fabric }) => fabric && registry.isLive(name));
  if (alive.length === 0) return "none";
  const areOwn = alive.every(
    ({ name, fabric }) => name === server.name || fabric?.underlay.includes(server.address),
  );
  return areOwn ? "own node" : "other nodes";
}
