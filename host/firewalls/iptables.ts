/**
 * iptables rules or policies without a managing program, as in some cloud images. Accepting rules are inserted at the
 * front, because the last rule often rejects everything. They last until the next boot; the operator decides how to
 * persist them.
 */
import { hostPrefix } from "../../overlay/index.ts";
import type { Command } from "../doctor/check.ts";
import type { PacketFilter } from "./filter/packet-filter.ts";
import type { RequiredFlow } from "./filter/required-flows.ts";
import { distinct, type Firewall } from "./firewall.ts";

const containers = `${hostPrefix}+`;
const end = ["-m", "comment", "--comment", "heddle", "-j", "ACCEPT"];

export const iptables: Firewall = {
  name: "iptables",
  owns: ({ by }) => by !== "nft",
  open: (blocked) => {
    const each = (action: string) =>
      distinct(
        blocked.flatMap(({ flow, filter }) =>
          matchesFor(flow).map((matches) => [
            ...iptablesCommand(filter),
            action,
            flow.packet.hook.toUpperCase(),
            ...matches,
            ...end,
          ]),
        ),
      );
    return { commands: each("-I"), reverse: each("-D"), isSafe: true };
  },
};

/** Returns the program that changes the filter, with the option that chooses its table. */
export function iptablesCommand({ by, family, table }: PacketFilter): Command {
  const [, name = "filter"] = table.split(" ");
  const program = `${family === 6 ? "ip6tables" : "iptables"}${by === "iptables-legacy" ? "-legacy" : ""}`;
  return name === "filter" ? [program] : [program, "-t", name];
}

function matchesFor({ kind, linkPrefix, packet, pool, address }: RequiredFlow): readonly Command[] {
  const { port, protocol, inLink, hook } = packet;
  const toContainers = hook === "prerouting" ? [] : ["-o", containers];
  switch (kind) {
    case "containers":
    case "outside":
      // The second rule is for replies, if no rule accepts established connections.
      return [["-i", containers], ...(hook === "forward" ? [toContainers] : [])];
    case "replies":
      return [toContainers];
    case "tunnel":
      return [["-i", inLink]];
    case "direct":
      return [["-i", inLink, ...toContainers, "-s", `${pool}`]];
    case "public":
      return [[...toContainers, "-m", "conntrack", "--ctstate", "DNAT", "--ctorigdst", `${address}`]];
    case "names":
      return ["udp", "tcp"].map((each) => [
        "-i",
        `${linkPrefix ?? hostPrefix}+`,
        "-p",
        each,
        "--dport",
        `${port}`,
      ]);
    case "answers":
      return ["udp", "tcp"].map((each) => [...toContainers, "-p", each, "--sport", "53"]);
    case "vxlan":
    case "wireguard":
    case "control":
      return [["-p", protocol, "--dport", `${port}`]];
    default:
      return kind satisfies never;
  }
}
