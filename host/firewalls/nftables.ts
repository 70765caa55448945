/**
 * nftables tables without a known managing program. Their author keeps them in a file, so the rule is only shown, not
 * applied.
 */
import { hostPrefix } from "../../overlay/index.ts";
import type { Command } from "../doctor/check.ts";
import { type Blocked, distinct, type Firewall } from "./firewall.ts";

export const nftables: Firewall = {
  name: "nftables",
  owns: () => true,
  open: (blocked) => ({
    commands: distinct(blocked.map(ruleFor)),
    reverse: [],
    isSafe: false,
  }),
};

function ruleFor({ flow, filter, trail }: Blocked): Command {
  const insert = ["nft", "insert", "rule", ...filter.table.split(" "), trail[0] ?? ""];
  const { port, protocol } = flow.packet;
  const from = (link: string) => ["iifname", `"${link}"`];
  switch (flow.kind) {
    case "containers":
    case "outside":
      return [...insert, ...from(`${hostPrefix}*`), "accept"];
    case "tunnel":
      return [...insert, ...from(flow.packet.inLink), "accept"];
    case "names":
      return [...insert, ...from(`${hostPrefix}*`), "udp", "dport", `${port}`, "accept"];
    case "vxlan":
    case "wireguard":
    case "control":
      return [...insert, protocol, "dport", `${port}`, "accept"];
    default:
      return flow.kind satisfies never;
  }
}
