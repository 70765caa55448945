/** Describes what the closed defaults will refuse, with the flows that the nodes have seen and the commands that keep them. */
import { hostCidr } from "../../../base/addr/index.ts";
import { count, parseJson, shellWord, someOf } from "../../../base/text/index.ts";
import type { Reply } from "../../../daemon/server/index.ts";
import type { NetworkRecord } from "../../../ipam/index.ts";
import { closingAnswer, closingQuestion, closingWays, examplesMax, type Way } from "../closing-flows.ts";

interface Words {
  readonly closes: string;
  readonly option: string;
  readonly field: string;
}

const ways: Readonly<Record<Way, Words>> = {
  bridges: {
    closes: "containers on the hosts' own bridges, such as Docker's",
    option: "--no-separate",
    field: "separate: false",
  },
  routed: {
    closes: "machines that have a route to containers or service addresses",
    option: "--routed-clients firewall",
    field: "routedClients: firewall",
  },
  metadata: {
    closes: "the metadata services of clouds",
    option: "--allow-metadata",
    field: "allowMetadata: true",
  },
  site: {
    closes: "private addresses outside of the fabric, and on a gateway to the routes of other networks",
    option: "--allow",
    field: "allow: [CIDR]",
  },
};

/** Flows that are listed for one way of one network. */
const flowsShownMax = 10;

export async function closingSteps(
  networks: readonly NetworkRecord[],
  ask: (json: string) => Promise<ReadonlyMap<string, Reply>>,
  setOf: (network: string) => string | undefined,
): Promise<string[]> {
  if (networks.every((network) => closingWays(network).length === 0)) return [];
  const answers = [...(await ask(JSON.stringify(closingQuestion)))].map(([node, reply]) => ({
    node,
    flows: "json" in reply ? closingAnswer.safeParse(parseJson(reply.json)).data : undefined,
  }));
  const seen = answers.flatMap(({ node, flows = [] }) => flows.map((flow) => ({ ...flow, node })));
  const silent = answers.flatMap(({ node, flows }) => (flows ? [] : node));

  return Object.entries(ways).flatMap(([way, { closes, option, field }]) => {
    const names = networks.filter((each) => closingWays(each).includes(way as Way)).map(({ name }) => name);
    if (names.length === 0) return [];
    const command = (name: string, ranges: readonly string[]) =>
      ["heddle network update", name, option, ...(way === "site" ? ranges : [])].join(" ");
    const inUse = names.flatMap((name) => {
      const flows = seen.filter((flow) => flow.way === way && flow.network === name);
      const lines = flows.map(({ from, to, port, node }) => `  ${from} to ${to} (${port}) on ${node}`);
      if (lines.length === 0) return [];
      const addresses = new Set(flows.map(({ to }) => hostCidr(to)));
      const isPartial = way === "site" && addresses.size >= examplesMax;
      const ranges = isPartial ? ["CIDR"] : [...addresses];
      // The servers would undo a command's change of a declared network.
      const set = setOf(name);
      const keep = set
        ? `add \`${field.replace("CIDR", ranges.join(", "))}\` to it in the file of the set ${set}, and run \`heddle apply\``
        : `run \`${command(shellWord(name), ranges)}\``;
      const note = isPartial ? ", with the ranges of its destinations, which are too many to list" : "";
      return [`In use in ${name}; to keep it, first ${keep}${note}:`, ...lines.slice(0, flowsShownMax)];
    });
    return [
      `Close ${count(names.length, "network")} to ${closes}: ${someOf(names)}.`,
      `\`${command("NAME", ["CIDR"])}\` keeps that open; in a declaration, write \`${field}\`.`,
      ...(way === "bridges" && inUse.length > 0
        ? [
            "If a listed container is also in a Heddle network that reaches the destination, no command is needed; it only has to reconnect.",
          ]
        : []),
      ...(inUse.length > 0 ? inUse : ["No such connection is open, or has ended in the last two minutes."]),
      ...(silent.length > 0 ? [`These nodes did not report their connections: ${someOf(silent)}.`] : []),
    ].join("\n");
  });
}
