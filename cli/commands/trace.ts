/** `heddle trace FROM TO[:PORT]`: one line per hop, and the first broken one with its fix. Exit status 1 if there is one. */

import type { ApiClient, Trace, TraceHop, TraceRequest } from "../../api/index.ts";
import { isIp } from "../../base/addr/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { printable } from "../../base/files/index.ts";
import { settleTimeoutMs } from "../confirmed-reading.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { containerAddress } from "./container-address.ts";

export async function trace(from: string, to: string, options: RemoteOptions): Promise<void> {
  const client = connect(options);
  const target = parseTarget(to);
  const [sender, receiver] = await Promise.all([podAddress(client, from), podAddress(client, target.to)]);
  await settleAllNodes(options);
  const found = await traceByNames(client, { ...target, from: sender ?? from, to: receiver ?? target.to });
  print(options, found, () => traceText(found));
  process.exitCode = exitStatusOfTrace(found);
}

/**
 * Keeps a change in progress out of the trace. The barrier comes first, because a second trace would repeat the timeouts of
 * its probes. A trace must also work without a server, so a failure is ignored.
 */
async function settleAllNodes(options: RemoteOptions): Promise<void> {
  const client = connect({ ...options, timeoutMs: settleTimeoutMs });
  await client.json("GET", "/v1/heddle/wait?timeout=2s").catch(() => undefined);
}

export function exitStatusOfTrace({ broken, undecided }: Trace): number {
  if (broken) return 1;
  return undecided ? 6 : 0;
}

/**
 * Looks up `NAMESPACE/NAME` first, because a node would ask upstream DNS servers for the pod of another node. Without a
 * server, the node still finds its own pods. @throws CLI_NOT_FOUND, CLI_USAGE
 */
async function podAddress(client: ApiClient, name: string): Promise<string | undefined> {
  if (!name.includes("/")) return undefined;
  return containerAddress(client, name).catch((error: unknown) => {
    if (isFabricError(error, "CLI_NOT_FOUND") || isFabricError(error, "CLI_USAGE")) throw error;
    return undefined;
  });
}

/** A node knows only its own containers by name. The others are looked up when an end is unknown, because that asks all nodes. */
async function traceByNames(client: ApiClient, request: TraceRequest): Promise<Trace> {
  const send = (ends: Partial<TraceRequest>) =>
    client.json<Trace>("POST", "/v1/heddle/trace", { ...request, ...ends });
  let { from } = request;
  const found = await send({}).catch(async (error: unknown) => {
    const address = isFabricError(error, "DAEMON_TRACE_END") && (await addressOf(client, from));
    if (!address) throw error;
    from = address;
    return send({ from });
  });
  const to = found.to ? undefined : await addressOf(client, request.to);
  return to ? send({ from, to }) : found;
}

/** Returns undefined without a server, or if no container has the name. @throws CLI_USAGE if several have it */
function addressOf(client: ApiClient, name: string): Promise<string | undefined> {
  return containerAddress(client, name).catch((error: unknown) => {
    if (isFabricError(error, "CLI_USAGE")) throw error;
    return undefined;
  });
}

/** Parses `TO[:PORT]`. An IPv6 address with a port has brackets. @throws CLI_USAGE */
export function parseTarget(text: string): Pick<TraceRequest, "to" | "port"> {
  if (isIp(text)) return { to: text };
  const [, bracketed, plain, digits] = /^(?:\[(.+)\]|([^:]+))(?::(\d{1,5}))?$/.exec(text) ?? [];
  const to = bracketed ?? plain;
  const port = digits === undefined ? undefined : Number(digits);
  if (to === undefined || port === 0 || (port ?? 0) > 65_535)
    throw new FabricError(
      "CLI_USAGE",
      `read target ${JSON.stringify(text)}: expected TO or TO:PORT, for example db.service.consul:5432 or [fd72::7]:80`,
    );
  return { to, ...(port !== undefined && { port }) };
}

const marks: Readonly<Record<TraceHop["state"], string>> = { passed: "✓", warning: "!", failed: "✗" };

export function traceText({ from, to, port, hops, broken, undecided }: Trace): string {
  const nodeWidth = Math.max(...hops.map(({ node }) => node.length));
  const hopWidth = Math.max(...hops.map(({ hop }) => hop.length));
  const lines = hops.map(
    ({ node, hop, state, text }) =>
      `${marks[state]} ${node.padEnd(nodeWidth)}  ${hop.padEnd(hopWidth)}  ${text}`,
  );
  const target = to ? `${showEnd(to)}${port === undefined ? "" : `, port ${port}`}` : "?";
  const end = broken
    ? `Broken at ${broken.hop} on ${broken.node}: ${broken.text}; ${broken.cure ?? "see `heddle status`"}`
    : verdictOf(hops, port, undecided);
  const gaps = hops
    .filter(({ unchecked, state }) => unchecked && state !== "failed")
    .map(({ hop, node, cure }) => `Not checked: ${hop} on ${node}; ${cure}.`);
  const summary = broken ? [...gaps, end] : [end, ...gaps];
  return [`${showEnd(from)} → ${target}`, "", ...lines, "", ...summary].map(printable).join("\n");
}

/** Claims no more than the packets have shown. */
function verdictOf(hops: readonly TraceHop[], port: number | undefined, isUndecided = false): string {
  if (isUndecided)
    return "No verdict: the address is outside of the tenant's networks, and no packet was sent.";
  const isUnchecked = (name: string) => hops.some(({ hop, unchecked }) => unchecked && hop === name);
  if (isUnchecked("probe")) return "No checked hop is broken.";
  if (port === undefined) return "Pings pass. Add a port to try a connection.";
  if (isUnchecked("instances")) return "The connection works for the instances that were tried.";
  return isUnchecked("size") ? "The connection opens, and small packets pass." : "The connection works.";
}

function showEnd({ kind, address, container, node }: Trace["from"]): string {
  if (kind === "outside") return address;
  const name = kind === "node" ? `node ${node}` : container;
  const place = kind === "node" || node === undefined ? "" : ` on ${node}`;
  return name === undefined ? `${address}${place}` : `${name} (${address}${place})`;
}
