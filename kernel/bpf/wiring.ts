/** Reads the attributes of a link that only programs on it must know (linux/if_link.h). */
import { ifla, messageType } from "../netlink/constants.ts";
import { writeLinkQuery } from "../netlink/link-codec.ts";
import { type Attributes, readAttributes, readText, readU8, readU32 } from "../netlink/message-reader.ts";
import type { NetlinkSocket } from "../netlink/netlink-socket.ts";
import { refusedErrno } from "../refusal.ts";
import type { LinkWiring } from "./traffic-control.ts";

/** `struct ifinfomsg` */
const headerBytes = 16;
/** IFLA_LINK_NETNSID, IFLA_XDP and its IFLA_XDP_ATTACHED */
const attribute = { lowerNetns: 37, xdp: 43, xdpAttached: 2 } as const;
/** IFLA_BR_NF_CALL_IPTABLES, IFLA_BR_NF_CALL_IP6TABLES */
const bridgeCalls = [36, 37];

export function readWiring(socket: NetlinkSocket, index: number): LinkWiring | undefined {
  try {
    const reply = socket.ask(`read link ${index}`, messageType.getLink, (to) => writeLinkQuery(to, index));
    return reply && wiringIn(readAttributes(reply.body, headerBytes));
  } catch (error) {
    if (refusedErrno(error) === "ENODEV") return undefined;
    throw error;
  }
}

function wiringIn(link: Attributes): LinkWiring {
  const info = nested(link, ifla.linkInfo);
  const kind = readText(info, ifla.infoKind);
  // The link of a veth is its peer.
  const lowerIndex = kind === "veth" || link.get(attribute.lowerNetns) ? undefined : readU32(link, ifla.link);
  return {
    ...(lowerIndex ? { lowerIndex } : {}),
    hasXdp: Boolean(readU8(nested(link, attribute.xdp), attribute.xdpAttached)),
    callsNetfilter:
      kind === "bridge" && bridgeCalls.some((call) => readU8(nested(info, ifla.infoData), call)),
  };
}

function nested(attributes: Attributes, type: number): Attributes {
  return readAttributes(attributes.get(type) ?? Buffer.alloc(0), 0);
}
