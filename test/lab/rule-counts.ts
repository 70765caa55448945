/** Reads the counters of nftables rules over netlink, because nft(8) spends far longer on formatting a large ruleset. */
import { withinNetns, withNetns } from "../../kernel/libc/netns.ts";
import { Attributes, readAttributes, readNetworkU64, readText } from "../../kernel/netlink/message-reader.ts";
import { NetlinkSocket, openChannel } from "../../kernel/netlink/netlink-socket.ts";
import { nftHeaderLength, typeOf } from "../../kernel/netlink/nft-queries.ts";

/** NETLINK_NETFILTER, NFT_MSG_GETRULE, and the attributes on the way to a rule's comment and counter. */
const netfilter = 12;
const getRules = 7;
const nfta = { expressions: 4, userData: 7, name: 1, data: 2, packets: 2 } as const;

/** Returns the packets that the rules with this comment have counted, in all tables of the namespace. */
export function countedPackets({ netns }: { readonly netns: string }, comment: string): number {
  // The user data of a comment: type 0, the length, and the text with its terminator.
  const wanted = Buffer.from(`\0${String.fromCharCode(comment.length + 1)}${comment}\0`);
  const channel = withNetns(netns, (handle) => withinNetns(handle, () => openChannel(netfilter)));
  try {
    const counts = new NetlinkSocket(channel).dump(
      "list nftables rules",
      typeOf(getRules),
      (writer) => writer.zeros(nftHeaderLength),
      (body) => {
        const rule = readAttributes(body, nftHeaderLength);
        return rule.get(nfta.userData)?.includes(wanted) ? packetsOf(rule) : undefined;
      },
    );
    return counts.reduce((sum, packets) => sum + packets, 0);
  } finally {
    channel.close();
  }
}

function packetsOf(rule: Attributes): number | undefined {
  const counter = nested(rule, nfta.expressions)
    .values()
    .map((bytes) => new Attributes(bytes, 0))
    .find((expression) => readText(expression, nfta.name) === "counter");
  return counter && readNetworkU64(nested(counter, nfta.data), nfta.packets);
}

function nested(attributes: Attributes, type: number): Attributes {
  return new Attributes(attributes.get(type) ?? Buffer.alloc(0), 0);
}
