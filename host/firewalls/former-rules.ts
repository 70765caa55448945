/**
 * Rules that releases before 0.8.0 and their fixes have left, and that admit more than the fabric needs. The agent removes
 * only its own three from DOCKER-USER; copies that `iptables-restore` has loaded look like the operator's to it.
 *
 * Open connections survive these fixes. If the fabric needs a part of a deleted rule, the next run of the check adds it.
 */
import { acceptChain, hostPrefix, vxlanDevice } from "../../overlay/index.ts";
import { type Command, type Finding, type Fix, fixedBy } from "../doctor/check.ts";
import type { PacketFilter } from "./filter/packet-filter.ts";
import { acceptWords, iptablesCommand, replyWords } from "./iptables.ts";

export const ufwRulesFile = "/etc/ufw/user.rules";

const containers = `${hostPrefix}+`;
const accepts = acceptWords.join(" ");

/** @param ufwRules the text of `ufwRulesFile` */
export function formerRules(filters: readonly PacketFilter[], ufwRules = ""): Finding[] {
  const ofIptables = filters.flatMap(iptablesRepairs);
  const ofUfw = ufwRepairs(ufwRules);
  const summary = (name: string) =>
    `rules of an earlier release in ${name} admit more than the fabric needs; without them, your own rules decide who reaches containers and their published ports`;
  const joined = (fixes: readonly Fix[]) => ({
    commands: fixes.flatMap(({ commands }) => commands),
    reverse: fixes.flatMap(({ reverse }) => reverse),
  });
  return [
    ...(ofIptables.length > 0 ? [fixedBy(summary("iptables"), joined(ofIptables))] : []),
    ...(ofUfw.length > 0 ? [fixedBy(summary("ufw"), joined(ofUfw))] : []),
  ];
}

function iptablesRepairs(filter: PacketFilter): Fix[] {
  const command = (...words: Command) => [...iptablesCommand(filter), ...words];
  const forward = filter.chains.get("FORWARD")?.rules ?? [];
  const userCall =
    forward.find(({ verdict }) => "chain" in verdict && verdict.chain === "DOCKER-USER")?.position ?? 0;
  const narrower = new Map([
    [`-o ${containers} ${accepts}`, [...replyWords, ...acceptWords]],
    [`-i ${vxlanDevice} ${accepts}`, ["-i", vxlanDevice, "-o", containers, ...acceptWords]],
  ]);
  // From the last rule to the first, so that the positions stay valid.
  const inForward = forward.toReversed().flatMap(({ position, words = [] }): Fix[] => {
    const text = words.join(" ");
    const removal = command("-D", "FORWARD", ...words);
    const narrow = narrower.get(text);
    if (position < userCall && text.endsWith(accepts)) return [{ commands: [removal], reverse: [] }];
    if (!narrow) return [];
    return [
      {
        commands: [command("-I", "FORWARD", `${position}`, ...narrow), removal],
        reverse: [command("-D", "FORWARD", ...narrow)],
      },
    ];
  });
  const inUserChain = (filter.chains.get("DOCKER-USER")?.rules ?? []).map(({ words = [] }) => words);
  const formerTexts = [`-o ${containers}`, `-i ${containers}`, "-i heddlewg+ -o heddlewg+"].map(
    (each) => `${each} ${accepts}`,
  );
  // Until an agent of this release has added its chain, the containers depend on these rules.
  const hasCopies =
    filter.chains.has(acceptChain) && inUserChain.some((words) => words.join(" ") === formerTexts[0]);
  const copies = inUserChain.filter((words) => hasCopies && formerTexts.includes(words.join(" ")));
  return [
    ...inForward,
    ...copies.map((words) => ({ commands: [command("-D", "DOCKER-USER", ...words)], reverse: [] })),
  ];
}

/** The loaded rules of ufw have no comments. Its file has them, in hexadecimal. */
function ufwRepairs(text: string): Fix[] {
  const tuple =
    /^### tuple ### route:allow any (any|\d+) 0\.0\.0\.0\/0 any 0\.0\.0\.0\/0 (out_hd\+|in_heddle0) comment=686564646c65$/gm;
  const removal = (...rule: Command) => ["ufw", "route", "delete", "allow", ...rule];
  const toContainers = ["out", "on", containers];
  return [...text.matchAll(tuple)].map(([, port = "", links]) => {
    if (links !== "in_heddle0")
      return {
        commands: [removal(...toContainers, ...(port === "any" ? [] : ["to", "any", "port", port]))],
        reverse: [],
      };
    const fromTunnel = ["in", "on", vxlanDevice];
    const narrow = [...fromTunnel, ...toContainers];
    return {
      commands: [["ufw", "route", "allow", ...narrow, "comment", "heddle"], removal(...fromTunnel)],
      reverse: [removal(...narrow)],
    };
  });
}
