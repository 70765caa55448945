/** Converts a client's description of a node outside the fabric to its record, with defaults and limits. Pure. */
import { createHash } from "node:crypto";
import { isIp, parseIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { type AgentLimits, defaultAgentLimits } from "../agent/definition.ts";
import { type NodeRecord, unknownAddress } from "../model.ts";
import { assertMeta, assertText, assertTextMap } from "./plan-registration.ts";
import { isReachable } from "./typed-names.ts";

export interface NodeSpec {
  readonly name: string;
  readonly id: string;
  readonly address: string;
  readonly datacenter: string;
  readonly meta: Readonly<Record<string, string>>;
  readonly taggedAddresses: Readonly<Record<string, string>>;
}

/** @throws REGISTRY_INVALID */
export function planNode(spec: NodeSpec, limits: AgentLimits = defaultAgentLimits): NodeRecord {
  const { name, id, datacenter, meta, taggedAddresses } = spec;
  const what = `register node "${name.slice(0, 64)}"`;
  assertText(what, "name", name, limits.nameBytesMax);
  if (id !== "") assertText(what, "ID", id, limits.idBytesMax);
  assertMeta(what, meta, limits);
  assertTextMap(what, "tagged address", taggedAddresses, limits);
  return { name, id, ...planAddress(what, spec.address), datacenter, meta, taggedAddresses };
}

function planAddress(what: string, text: string): Pick<NodeRecord, "address" | "hostName"> {
  if (isIp(text)) return { address: parseIp(text) };
  if (isReachable(text)) return { address: parseIp(unknownAddress), hostName: text };
  throw new FabricError(
    "REGISTRY_INVALID",
    `${what}: its address ${JSON.stringify(text.slice(0, 64))} is neither an IP address nor a host name`,
  );
}

/** Returns an id for a node without one, because some clients join on it. Equal names produce equal ids. */
export function derivedNodeId(name: string): string {
  const hex = createHash("sha256").update(name.toLowerCase()).digest("hex");
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-8${hex.slice(13, 16)}-8${hex.slice(17, 20)}-${hex.slice(20, 32)}`;
}
