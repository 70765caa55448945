/** Answers the questions of servers and other nodes about the addresses of this node. */
import { attachedContainers } from "../../../api/index.ts";
import { parseIp } from "../../../base/addr/index.ts";
import { controlServerLimits } from "../../../control/index.ts";
import { usedRanges } from "../../../host/index.ts";
import { type NodeIpam, poolCandidates, usesOf } from "../../../ipam/index.ts";
import {
  type AddressAnswer,
  addressQuestion,
  type ContainersAnswer,
  containersQuestion,
  usesQuestion,
} from "../../process/address-messages.ts";
import { readMessage } from "../connection/questions.ts";
import type { ContainerNames } from "./container-names.ts";

/** Room for the fields around the list. */
const envelopeBytes = 100;

/** @throws CONTROL_PROTOCOL, ADDR_INVALID_IP */
export function answerAddress(
  json: string,
  ipam: Pick<NodeIpam, "leaseAt" | "isQuarantined">,
  names: Pick<ContainerNames, "named">,
): AddressAnswer {
  const ip = parseIp(readMessage(addressQuestion, json).ip);
  const lease = ipam.leaseAt(ip);
  if (!lease) return { kind: ipam.isQuarantined(ip) ? "quarantined" : "free" };
  const { holder, container, allocatedAtMs } = names.named(lease);
  return { kind: holder, sinceMs: allocatedAtMs, ...(container && { container }) };
}

/** @throws CONTROL_PROTOCOL, ADDR_INVALID_IP */
export function answerUses(json: string, names: Pick<ContainerNames, "useOf">) {
  const { addresses } = readMessage(usesQuestion, json);
  return Object.fromEntries(addresses.map((ip) => [ip, names.useOf(parseIp(ip))]));
}

/** Lists as many containers as fit into an answer. @throws CONTROL_PROTOCOL */
export function answerContainers(json: string, names: Pick<ContainerNames, "leases">): ContainersAnswer {
  const { network } = readMessage(containersQuestion, json);
  const all = attachedContainers(names.leases()).filter(
    (each) => network === undefined || each.network === network,
  );
  let bytes = envelopeBytes;
  const containers = all.filter((each) => {
    bytes += Buffer.byteLength(JSON.stringify(each)) + 1;
    return bytes <= controlServerLimits.answerMaxBytes;
  });
  return { containers, omitted: all.length - containers.length };
}

/** Returns the ranges that a server must not draw as a pool, because this host uses them. */
export function answerUsedPools(): readonly string[] {
  const used = usedRanges();
  return poolCandidates.filter((cidr) => usesOf(cidr, used).length > 0);
}
