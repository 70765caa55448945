/** `heddle recover begin | status | finish | cancel`: rebuilds the address plan of a store from the reports of the nodes. */

import { join } from "node:path";
import type { RecoveryReport } from "../../api/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { count } from "../../base/text/index.ts";
import { gatheringMark, Recovery } from "../../ipam/index.ts";
import { openStore } from "../../store/index.ts";
import { connectServer } from "../connection.ts";
import { type RemoteOptions, type StoreFlags, storeAccess } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";

/** Writes to the store while no server runs. Without this step a server admits nodes at once, and they give up their addresses. */
export async function begin(flags: StoreFlags & { readonly json?: boolean }): Promise<void> {
  const spec = flags.store ?? `sqlite:${join(flags.dataDir, "store.sqlite")}`;
  const marks = () => [gatheringMark(systemClock.wallMs())];
  const store = await openStore(spec, {
    clock: systemClock,
    access: storeAccess(flags),
    rollback: { isKnown: true, marks },
  });
  try {
    await new Recovery(store, systemClock).begin();
  } finally {
    await store.close();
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

export async function finish(options: RemoteOptions & { readonly gone?: readonly string[] }): Promise<void> {
  const report = await connectServer(options).finishRecovery(options.gone ?? []);
  const taken = report.nodes.filter(({ hasLeft, node }) => !hasLeft && !options.gone?.includes(node));
  print(
    options,
    report,
    () =>
      `recovery finished: ${count(taken.length, "node keeps its addresses and rejoins", "nodes keep their addresses and rejoin")} within seconds`,
  );
}

export async function cancel(options: RemoteOptions): Promise<void> {
  await connectServer(options).cancelRecovery();
  print(options, { phase: "done" }, () => "recovery cancelled: nodes join again, with new addresses");
}

function reportText({ phase, nodes, missing, conflicts, networks }: RecoveryReport): string {
  if (phase !== "gathering") return "no recovery in progress";
  const rows = nodes.map(({ node, atMs, hasLeft, blocks, statics }) => [
    node,
    new Date(atMs).toISOString(),
    hasLeft
      ? "left the fabric"
      : `${count(blocks.length, "block")}, ${count(statics.length, "static address")}`,
  ]);
  const ready = missing.length === 0 && conflicts.length === 0;
  return [
    table(["NODE", "REPORTED AT", "HOLDS"], rows),
    `networks: ${networks.join(", ") || "none"}`,
    ...(missing.length > 0 ? [`missing: ${missing.join(", ")}`] : []),
    ...conflicts.map(({ why }) => `conflict: ${why}`),
    ready ? "all known nodes have reported; run `heddle recover finish`" : "",
  ]
    .filter((line) => line !== "")
    .join("\n");
}
