/**
 * ufw denies incoming and routed packets unless a rule allows them. Containers get access to the node's DNS, to each
 * other and to the outside, but to nothing else on the host. The rules have the comment `heddle`.
 */
import { hostPrefix } from "../../overlay/index.ts";
import type { Command, Fix } from "../doctor/check.ts";
import { type Blocked, distinct, type Firewall, tunnelExit } from "./firewall.ts";
import { iptablesCommand, iptablesRules } from "./iptables.ts";

const comment = ["comment", "heddle"];
const containers = `${hostPrefix}+`;

export const ufw: Firewall = {
  name: "ufw",
  // Other chains of the table, such as DOCKER-USER, come before the rules that ufw's commands add.
  owns: ({ filter: { chains }, flow, trail, isDeliberate }) =>
    (chains.has("ufw-user-forward") || chains.has("ufw6-user-forward")) &&
    (!isDeliberate ||
      (flow.kind !== "replies" && flow.kind !== "public" && trail.some((name) => /^ufw6?-user-/.test(name)))),
  open: (blocked) => {
    const fixes = blocked.map(fixFor);
    return {
      commands: distinct(fixes.flatMap(({ commands }) => commands)),
      reverse: distinct(fixes.flatMap(({ reverse }) => reverse)),
      isSafe: true,
    };
  },
};

function fixFor(blocked: Blocked): Fix {
  const { flow, isDeliberate } = blocked;
  const { hook, port, protocol, inLink, to } = flow.packet;
  const program = hook === "forward" ? ["ufw", "route"] : ["ufw"];
  const allow = (...rule: Command): Fix => ({
    commands: [[...program, ...(isDeliberate ? ["prepend"] : []), "allow", ...rule, ...comment]],
    reverse: [[...program, "delete", "allow", ...rule]],
  });
  switch (flow.kind) {
    case "containers":
    case "outside":
      return allow("in", "on", containers);
    case "tunnel":
      return allow(
        "in",
        "on",
        inLink,
        "out",
        "on",
        tunnelExit(flow, "+"),
        ...(flow.range ? ["to", flow.range] : []),
      );
    case "direct":
      return allow("in", "on", inLink, "out", "on", containers, "from", `${flow.pool}`);
    case "loopback":
    case "replies":
    case "public":
      return inRulesFile(blocked);
    case "answers":
      return allow("out", "on", containers, "from", "any", "port", "53");
    case "names":
      return allow(
        "in",
        "on",
        `${flow.linkPrefix ?? hostPrefix}+`,
        "to",
        flow.linkPrefix ? to : "any",
        "port",
        `${port}`,
      );
    case "vxlan":
    case "wireguard":
    case "control":
      // ufw skips a rule that differs from an existing one only in its verdict.
      return isDeliberate
        ? allow("in", "on", inLink, "to", "any", "port", `${port}`, "proto", protocol)
        : allow(`${port}/${protocol}`);
    default:
      return flow.kind satisfies never;
  }
}

/** ufw's commands cannot match replies, nor the address that a client has dialled. Its files can (ufw-framework(8)). */
function inRulesFile({ flow, filter }: Blocked): Fix {
  const six = filter.family === 6 ? "6" : "";
  const chain = `ufw${six}-after-forward`;
  const file = `/etc/ufw/after${six}.rules`;
  const rule = [chain, ...iptablesRules(flow).flat()];
  const line = `-A ${rule.join(" ")}`;
  return {
    commands: [
      ["sed", "-i", `/^:${chain} /a ${line}`, file],
      [...iptablesCommand(filter), "-A", ...rule],
    ],
    reverse: [
      ["sed", "-i", `/^${line}$/d`, file],
      [...iptablesCommand(filter), "-D", ...rule],
    ],
  };
}
