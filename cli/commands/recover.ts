/** `heddle recover begin | status | finish | cancel`: rebuilds the address plan of a store from the reports of the nodes. */

import { join } from "node:path";
import type { Command } from "commander";
import type { RecoveryReport } from "../../api/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { count, shellWord } from "../../base/text/index.ts";
import { gatheringMark, Recovery } from "../../ipam/index.ts";
import { openStore } from "../../store/index.ts";
import { configuredStore } from "../config/configured-store.ts";
import { connectServer } from "../connection.ts";
import { exitSoon } from "../exit.ts";
import type { RemoteOptions, StoreFlags } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";

type GoneOptions = RemoteOptions & { readonly gone?: readonly string[] };

/** Writes to the store directly. Servers that run on etcd or Consul meanwhile notice its new id, and restart. */
export async function begin(command: Command): Promise<void> {
  const flags = command.opts<StoreFlags & { readonly json?: boolean }>();
  const { spec = `sqlite:${join(flags.dataDir, "store.sqlite")}`, access } = await configuredStore(command);
  const marks = () => [gatheringMark(systemClock.wallMs())];
  try {
    const store = await openStore(spec, { clock: systemClock, access, rollback: { isKnown: true, marks } });
    try {
      await new Recovery(store, systemClock).begin();
    } finally {
      await store.close();
    }
  } finally {
    exitSoon();
  }
  print(
    flags,
    { store: spec, phase: "gathering" },
    () => `recovery prepared in ${spec}; start the servers, then run \`heddle recover status\``,
  );
}

export async function status(options: RemoteOptions): Promise<void> {
  const report = await connectServer(options).recovery();
  print(options, report, () => reportText(report));
}

export async function finish(options: GoneOptions): Promise<void> {
  const report = await connectServer(options).finishRecovery(options.gone ?? []);
  const taken = report.nodes.filter(
    ({ hasLeft, leaseContinues, node }) => (!hasLeft || leaseContinues) && !options.gone?.includes(node),
  );
  const kept = count(
    taken.length,
    "node keeps its addresses and rejoins",
    "nodes keep their addresses and rejoin",
  );
  // A store that was lost or restored may not know these machines.
  const next = options.gone?.length
    ? "\nIf `heddle node ls` or `heddle server ls` still lists a machine that will not return, run `heddle forget NAME`."
    : "";
  print(options, report, () => `recovery finished: ${kept} within seconds${next}`);
}

export async function cancel(options: GoneOptions): Promise<void> {
  await connectServer(options).cancelRecovery(options.gone);
  print(options, { phase: "done" }, () => "recovery cancelled: nodes join again, with new addresses");
}

export function reportText(report: RecoveryReport): string {
  const { phase, nodes, missing, conflicts, networks } = report;
  if (phase !== "gathering") return "no recovery in progress";
  const rows = nodes.map((each) => [each.node, new Date(each.atMs).toISOString(), holdingsText(each)]);
  return [
    nodes.length > 0 ? table(["NODE", "REPORTED AT", "HOLDS"], rows) : "no node has reported yet",
    `networks: ${networks.join(", ") || "none"}`,
    ...(missing.length > 0 ? [`missing: ${missing.join(", ")}`] : []),
    ...conflicts.map(({ why }) => `conflict: ${why}`),
    ...nextSteps(report),
  ].join("\n");
}

function holdingsText({ hasLeft, leaseContinues, blocks, statics }: RecoveryReport["nodes"][number]): string {
  if (hasLeft && !leaseContinues) return "nothing (lease expired)";
  const held = `${count(blocks.length, "block")}, ${count(statics.length, "static address")}`;
  return hasLeft ? `${held} (lease expired; the recovery continues it)` : held;
}

const unknownAuthority =
  "If `heddle status` on the nodes names an unknown authority, and no backup has it, run `heddle ca reset --force`.";

function nextSteps({ nodes, missing, conflicts, waitMs }: RecoveryReport): readonly string[] {
  // A store that knows no node may be an empty one in the place of the lost one.
  if (nodes.length + missing.length === 0)
    return [
      "Agents that reach a server report within 10 s.",
      "If the store was lost, restore its backup first: `heddle snapshot restore FILE`.",
      unknownAuthority,
      "If the fabric has no nodes, run `heddle recover cancel`.",
    ];
  if (missing.length === 0)
    return [
      conflicts.length === 0
        ? "all known nodes have reported; run `heddle recover finish`"
        : "for each conflict that stays for 30 s, stop the containers of one of its nodes, and name that node in `heddle recover finish --gone NODE`",
    ];
  if (waitMs !== undefined)
    return [
      `running nodes may still be reconnecting; wait ${Math.ceil(waitMs / 1000)} s, and run this command again`,
    ];
  return [
    ...(nodes.length === 0 ? [unknownAuthority] : []),
    `wait for the missing nodes; if none of their containers runs, run \`heddle recover finish --gone ${missing.map(shellWord).join(" ")}\``,
  ];
}
