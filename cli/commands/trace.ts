/** `heddle trace FROM TO[:PORT]`: one line per hop, and the first broken one with its fix. Exit status 1 if there is one. */

import { traceByNames, traceEndText, traceVerdict } from "../../api/answers/index.ts";
import type { Trace, TraceHop } from "../../api/index.ts";
import { printable } from "../../base/files/index.ts";
import { settleTimeoutMs } from "../confirmed-reading.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";

export async function trace(from: string, to: string, options: RemoteOptions): Promise<void> {
  const settling = connect({ ...options, timeoutMs: settleTimeoutMs });
  const found = await traceByNames(connect(options), from, to, settling);
  print(options, found, () => traceText(found));
  process.exitCode = exitStatusOfTrace(found);
}

export function exitStatusOfTrace({ broken, undecided }: Trace): number {
  if (broken) return 1;
  return undecided ? 6 : 0;
}

const marks: Readonly<Record<TraceHop["state"], string>> = { passed: "✓", warning: "!", failed: "✗" };

export function traceText(found: Trace): string {
  const { from, to, port, hops, broken } = found;
  const nodeWidth = Math.max(...hops.map(({ node }) => node.length));
  const hopWidth = Math.max(...hops.map(({ hop }) => hop.length));
  const lines = hops.map(
    ({ node, hop, state, text }) =>
      `${marks[state]} ${node.padEnd(nodeWidth)}  ${hop.padEnd(hopWidth)}  ${text}`,
  );
  const target = to ? `${traceEndText(to)}${port === undefined ? "" : `, port ${port}`}` : "?";
  const end = broken
    ? `Broken at ${broken.hop} on ${broken.node}: ${broken.text}; ${broken.cure ?? "see `heddle status`"}`
    : traceVerdict(found);
  const gaps = hops
    .filter(({ unchecked, state }) => unchecked && state !== "failed")
    .map(({ hop, node, cure }) => `Not checked: ${hop} on ${node}; ${cure}.`);
  const summary = broken ? [...gaps, end] : [end, ...gaps];
  return [`${traceEndText(from)} → ${target}`, "", ...lines, "", ...summary].map(printable).join("\n");
}
