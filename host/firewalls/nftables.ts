/**
 * nftables tables without a known managing program. Their author keeps them in a file, so the rule is only shown, not
 * applied.
 */
import { familyOf } from "../../base/addr/index.ts";
import { hostPrefix } from "../../overlay/index.ts";
import type { Command } from "../doctor/check.ts";
import { type Blocked, distinct, type Firewall, tunnelExit } from "./firewall.ts";

export const nftables: Firewall = {
  name: "nftables",
  owns: () => true,
  open: (blocked) => ({
    commands: distinct(blocked.map(ruleFor)),
    reverse: [],
    isSafe: false,
  }),
};

const udpAndTcp = ["meta", "l4proto", "{ tcp, udp }", "th"];

function ruleFor({ flow, filter, chain, before }: Blocked): Command {
  const place = ["rule", ...filter.table.split(" "), chain];
  const insert = before ? ["nft", "insert", ...place, "position", `${before}`] : ["nft", "add", ...place];
  const { port, protocol, inLink, to, hook } = flow.packet;
  const ip = familyOf(to) === 4 ? "ip" : "ip6";
  const toContainers = ["oifname", `"${hostPrefix}*"`];
  const from = (link: string) => ["iifname", `"${link}"`];
  switch (flow.kind) {
    case "containers":
    case "outside":
      return [...insert, ...from(`${hostPrefix}*`), "accept"];
    case "tunnel":
      return [
        ...insert,
        ...from(inLink),
        ...(hook === "forward" ? ["oifname", `"${tunnelExit(flow, "*")}"`] : []),
        ...(flow.range ? [ip, "daddr", flow.range] : []),
        "accept",
      ];
    case "replies":
      return [
        ...insert,
        ...(flow.range ? ["oifname", `"${tunnelExit(flow, "*")}"`] : toContainers),
        "ct",
        "state",
        "established,related",
        "accept",
      ];
    case "direct":
      return [
        ...insert,
        ...from(inLink),
        ...(hook === "forward" ? toContainers : []),
        ip,
        "saddr",
        `${flow.pool}`,
        "accept",
      ];
    case "public":
      return [
        ...insert,
        ...toContainers,
        "ct",
        "status",
        "dnat",
        "ct",
        "original",
        ip,
        "daddr",
        `${flow.address}`,
        "accept",
      ];
    case "names":
      return [
        ...insert,
        ...from(`${flow.linkPrefix ?? hostPrefix}*`),
        ...(flow.linkPrefix === undefined ? [] : [ip, "daddr", to]),
        ...udpAndTcp,
        "dport",
        `${port}`,
        "accept",
      ];
    case "answers":
      return [...insert, ...toContainers, ...udpAndTcp, "sport", "53", "accept"];
    case "loopback": {
      const ports = flow.packet.sourcePort ? ["sport", "53", "ct", "state", "established"] : ["dport", "53"];
      return [
        ...insert,
        hook === "output" ? "oifname" : "iifname",
        "lo",
        ip,
        "daddr",
        to,
        protocol,
        ...ports,
        "accept",
      ];
    }
    case "vxlan":
    case "wireguard":
    case "control":
      return [...insert, protocol, "dport", `${port}`, "accept"];
    default:
      return flow.kind satisfies never;
  }
}
