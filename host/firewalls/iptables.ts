/**
 * iptables rules or policies without a managing program, as in some cloud images. Accepting rules are inserted at the
 * front, because the last rule often rejects everything. They last until the next boot; the operator decides how to
 * persist them.
 */
import { hostPrefix } from "../../overlay/index.ts";
import type { Command } from "../doctor/check.ts";
import { type Blocked, distinct, type Firewall } from "./firewall.ts";

const containers = `${hostPrefix}+`;
const end = ["-m", "comment", "--comment", "heddle", "-j", "ACCEPT"];

export const iptables: Firewall = {
  name: "iptables",
  owns: ({ by }) => by !== "nft",
  open: (blocked) => {
    const rules = distinct(blocked.flatMap(rulesFor));
    const each = (action: string) =>
      rules.map(([program = "", ...rule]) => [program, action, ...rule, ...end]);
    return { commands: each("-I"), reverse: each("-D"), isSafe: true };
  },
};

function rulesFor({ flow, filter }: Blocked): readonly Command[] {
  const variant = filter.by === "iptables-legacy" ? "-legacy" : "";
  const program = `${filter.family === 6 ? "ip6tables" : "iptables"}${variant}`;
  const { port, protocol } = flow.packet;
  switch (flow.kind) {
    case "containers":
    case "outside":
      return [
        [program, "FORWARD", "-i", containers],
        // Reply packets, if no rule accepts established connections.
        [program, "FORWARD", "-o", containers],
      ];
    case "tunnel":
      return [[program, "FORWARD", "-i", flow.packet.inLink]];
    case "names":
      return ["udp", "tcp"].map((each) => [
        program,
        "INPUT",
        "-i",
        containers,
        "-p",
        each,
        "--dport",
        `${port}`,
      ]);
    case "vxlan":
    case "wireguard":
    case "control":
      return [[program, "INPUT", "-p", protocol, "--dport", `${port}`]];
    default:
      return flow.kind satisfies never;
  }
}
