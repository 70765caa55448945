/**
 * iptables rules or policies without a managing program, as in some cloud images. An accepting rule goes directly before
 * the rule that refuses the packet. It lasts until the next boot; the operator decides how to persist it.
 */
import { hostPrefix } from "../../overlay/index.ts";
import type { Command } from "../doctor/check.ts";
import type { PacketFilter } from "./filter/packet-filter.ts";
import type { RequiredFlow } from "./filter/required-flows.ts";
import { type Firewall, tunnelExit } from "./firewall.ts";

const containers = `${hostPrefix}+`;
export const replyWords = ["-o", containers, "-m", "conntrack", "--ctstate", "RELATED,ESTABLISHED"];
export const acceptWords = ["-m", "comment", "--comment", "heddle", "-j", "ACCEPT"];

export const iptables: Firewall = {
  name: "iptables",
  owns: ({ filter }) => filter.by !== "nft",
  open: (blocked) => {
    // An insertion changes the numbers of all later rules.
    const lastFirst = blocked.toSorted((a, b) => (b.before ?? 0) - (a.before ?? 0));
    const rules = lastFirst.flatMap(({ flow, filter, chain, before }) =>
      iptablesRules(flow).map((words) => {
        const command = (...action: Command) => [...iptablesCommand(filter), ...action, ...words];
        return {
          add: before ? command("-I", chain, `${before}`) : command("-A", chain),
          remove: command("-D", chain),
        };
      }),
    );
    // Two flows may need the same rule, which then takes the earlier place.
    const once = rules.filter(
      ({ remove }, i) => !rules.slice(i + 1).some((later) => `${later.remove}` === `${remove}`),
    );
    return { commands: once.map(({ add }) => add), reverse: once.map(({ remove }) => remove), isSafe: true };
  },
};

/** Returns the rules that accept the flow, without their chain. */
export function iptablesRules(flow: RequiredFlow): Command[] {
  return matchesFor(flow).map((matches) => [...matches, ...acceptWords]);
}

/** Returns the program that changes the filter, with the option that chooses its table. */
export function iptablesCommand({ by, family, table }: PacketFilter): Command {
  const [, name = "filter"] = table.split(" ");
  const program = `${family === 6 ? "ip6tables" : "iptables"}${by === "iptables-legacy" ? "-legacy" : ""}`;
  return name === "filter" ? [program] : [program, "-t", name];
}

function matchesFor(flow: RequiredFlow): readonly Command[] {
  const { kind, linkPrefix, packet, pool, address } = flow;
  const { port, protocol, inLink, hook, to } = packet;
  const toContainers = hook === "prerouting" ? [] : ["-o", containers];
  switch (kind) {
    case "containers":
    case "outside":
      // The second rule is for replies, if no rule accepts established connections.
      return [["-i", containers], ...(hook === "forward" ? [replyWords] : [])];
    case "replies":
      return [flow.range ? replyWords.with(1, tunnelExit(flow, "+")) : replyWords];
    case "tunnel":
      return [
        [
          "-i",
          inLink,
          ...(hook === "forward" ? ["-o", tunnelExit(flow, "+")] : []),
          ...(flow.range ? ["-d", flow.range] : []),
        ],
      ];
    case "direct":
      return [["-i", inLink, ...toContainers, "-s", `${pool}`]];
    case "public":
      return [[...toContainers, "-m", "conntrack", "--ctstate", "DNAT", "--ctorigdst", `${address}`]];
    case "names":
      return ["udp", "tcp"].map((each) => [
        "-i",
        `${linkPrefix ?? hostPrefix}+`,
        ...(linkPrefix === undefined ? [] : ["-d", to]),
        "-p",
        each,
        "--dport",
        `${port}`,
      ]);
    case "answers":
      return ["udp", "tcp"].map((each) => [...toContainers, "-p", each, "--sport", "53"]);
    case "loopback": {
      const ports = packet.sourcePort
        ? ["--sport", "53", "-m", "conntrack", "--ctstate", "ESTABLISHED"]
        : ["--dport", "53"];
      return [[hook === "output" ? "-o" : "-i", "lo", "-d", to, "-p", protocol, ...ports]];
    }
    case "vxlan":
    case "wireguard":
    case "control":
      return [["-p", protocol, "--dport", `${port}`]];
    default:
      return kind satisfies never;
  }
}
