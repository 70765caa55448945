/**
 * ufw denies incoming and routed packets unless a rule allows them. Containers get access to the node's DNS, to each
 * other and to the outside, but to nothing else on the host. The rules have the comment `heddle`.
 */
import { hostPrefix } from "../../overlay/index.ts";
import type { Command } from "../doctor/check.ts";
import { type Blocked, distinct, type Firewall } from "./firewall.ts";

const comment = ["comment", "heddle"];
const containers = `${hostPrefix}+`;

export const ufw: Firewall = {
  name: "ufw",
  owns: ({ chains }) => chains.has("ufw-user-forward") || chains.has("ufw6-user-forward"),
  open: (blocked) => {
    const rules = distinct(blocked.map(ruleFor));
    return {
      commands: rules.map((rule) => ["ufw", ...rule, ...comment]),
      reverse: rules.map((rule) =>
        rule[0] === "route" ? ["ufw", "route", "delete", ...rule.slice(1)] : ["ufw", "delete", ...rule],
      ),
      isSafe: true,
    };
  },
};

function ruleFor({ flow }: Blocked): Command {
  const { port, protocol } = flow.packet;
  switch (flow.kind) {
    case "containers":
    case "outside":
      return ["route", "allow", "in", "on", containers];
    case "tunnel":
      return ["route", "allow", "in", "on", flow.packet.inLink];
    case "replies":
      return ["route", "allow", "out", "on", containers];
    case "direct":
      return [
        "route",
        "allow",
        "in",
        "on",
        flow.packet.inLink,
        "out",
        "on",
        containers,
        "from",
        `${flow.pool}`,
      ];
    // ufw cannot match the address that a client has dialled.
    case "public":
      return ["route", "allow", "out", "on", containers, "to", "any", "port", `${port}`];
    case "answers":
      return ["allow", "out", "on", containers, "from", "any", "port", "53"];
    case "names":
      return ["allow", "in", "on", `${flow.linkPrefix ?? hostPrefix}+`, "to", "any", "port", `${port}`];
    case "vxlan":
    case "wireguard":
    case "control":
      return ["allow", `${port}/${protocol}`];
    default:
      return flow.kind satisfies never;
  }
}
