/**
 * Reads and validates a hello. The node's fields end up in the catalog and in other nodes' kernels, so every one is
 * checked.
 */

import { isHostLabel, parseCidr, parseFqdn, parseIp, parseMac } from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { interned } from "../../../base/memory/index.ts";
import type { HeldClaim } from "../../../ipam/index.ts";
import type { NodeRecord, Release } from "../../../registry/index.ts";
import type { AgentIdentity } from "../../agent-identity.ts";
import { protocolVersion } from "../../control-service.ts";
import type { Certified } from "../../grpc/caller.ts";
import type { Hello } from "../../proto/gen/fabric_pb.ts";
import { previousCapabilities } from "../../release/previous-release.ts";
import { isEphemeralIdentity, tenantOfIdentity } from "../../trust/peer-identity.ts";
import { readWireguard } from "./read-wireguard.ts";

const uuid = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;
const textMax = 512;
const metaEntriesMax = 64;
/** Far more blocks and static addresses than one machine has containers. */
const claimsMax = 20_000;

/** A node as its hello describes it. */
export interface HelloNode extends AgentIdentity {
  readonly release: Release;
  readonly isEphemeral?: true;
  readonly tenant?: string;
}

/** @throws CONTROL_PROTOCOL, CONTROL_INVALID_NODE */
export function readHello(hello: Hello, certified?: Certified): HelloNode {
  if (hello.protocol !== protocolVersion) {
    throw new FabricError(
      "CONTROL_PROTOCOL",
      `join node: the agent speaks protocol ${hello.protocol}, this server ${protocolVersion}`,
      {
        fix: "install the same release on both",
        details: { agent: hello.protocol, server: protocolVersion },
      },
    );
  }
  const name = readNodeName(hello.node);
  if (!uuid.test(hello.id)) refuse(name, "its id is not a UUID");
  if ([hello.version, hello.zone, hello.kernel].some((text) => text.length > textMax))
    refuse(name, "its version, zone or kernel is too long");
  if (hello.vxlanPort < 1 || hello.vxlanPort > 65_535) refuse(name, "its VXLAN port is outside of 1-65535");
  if (hello.underlay.length < 1 || hello.underlay.length > 2)
    refuse(name, "it must have one or two underlay addresses");
  const isEphemeral = isEphemeralIdentity(certified?.identity);
  const tenant = tenantOfIdentity(certified?.identity);
  try {
    return {
      ...(isEphemeral && { isEphemeral }),
      ...(tenant && { tenant }),
      name,
      id: hello.id.toLowerCase(),
      version: hello.version,
      release: interned({ version: hello.version, capabilities: previousCapabilities }),
      address: parseIp(hello.address),
      zone: hello.zone,
      underlay: hello.underlay.map((text) => parseIp(text)),
      vtepMac: parseMac(hello.vtepMac),
      vxlanPort: hello.vxlanPort,
      ...(hello.wireguard && { wireguard: readWireguard(hello.wireguard, (why) => refuse(name, why)) }),
      meta: readTexts(name, hello.meta),
      taggedAddresses: readTexts(name, hello.taggedAddresses),
      ...(hello.kernel !== "" && { kernel: hello.kernel }),
    };
  } catch (error) {
    if (error instanceof FabricError && error.code !== "CONTROL_INVALID_NODE") refuse(name, error.message);
    throw error;
  }
}

/** Their texts become keys of the store. @throws CONTROL_INVALID_NODE */
export function readClaims({ node, claims }: Hello): readonly HeldClaim[] {
  if (claims.length > claimsMax) refuse(node, `it has more than ${claimsMax} blocks and static addresses`);
  return claims.map(({ network, prefix, serial }) => {
    if (network.length > textMax) refuse(node, "the name of a network is too long");
    try {
      return {
        network,
        prefix: prefix.includes("/") ? parseCidr(prefix) : parseIp(prefix),
        serial: Number(serial),
      };
    } catch {
      return refuse(node, "one of its claims is neither a block nor an address");
    }
  });
}

export function nodeRecordOf(agent: HelloNode, datacenter: string, epoch: number): NodeRecord {
  const { name, id, address, meta, taggedAddresses, zone, underlay, vtepMac, vxlanPort, wireguard } = agent;
  const fabric = {
    zone,
    underlay,
    vtepMac,
    vxlanPort,
    release: agent.release,
    epoch,
    ...(wireguard && { wireguard }),
    ...(agent.isEphemeral && { isEphemeral: agent.isEphemeral }),
    ...(agent.tenant && { tenant: agent.tenant }),
  };
  return { name, id, address, datacenter, meta, taggedAddresses, fabric };
}

/** @throws CONTROL_INVALID_NODE */
export function readNodeName(name: string): string {
  if (!isNodeName(name)) refuse(name, "its name is not a host name");
  return name;
}

function isNodeName(name: string): boolean {
  try {
    parseFqdn(name);
  } catch {
    return false;
  }
  return name !== "" && name.split(".").every((label) => isHostLabel(label));
}

function readTexts(node: string, texts: Record<string, string>): Record<string, string> {
  const entries = Object.entries(texts);
  if (entries.length > metaEntriesMax) refuse(node, `it has more than ${metaEntriesMax} meta entries`);
  for (const [key, value] of entries) {
    if (key.length > textMax || value.length > textMax)
      refuse(node, `meta "${key.slice(0, 60)}" is too long`);
  }
  return Object.fromEntries(entries);
}

function refuse(name: string, reason: string): never {
  const shown = name.slice(0, 80);
  throw new FabricError("CONTROL_INVALID_NODE", `join node ${JSON.stringify(shown)}: ${reason}`, {
    fix: "correct the agent's configuration",
    details: { node: shown },
  });
}
