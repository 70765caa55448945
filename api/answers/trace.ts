/** A trace between two ends as a user names them, and the words for its result. */
import { isIp } from "../../base/addr/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import type { Trace, TraceRequest } from "../heddle/trace.ts";
import { containerAddress, type JsonClient } from "./container-address.ts";

/**
 * Waits for the barrier first, which keeps a change in progress out of the trace; a second trace would repeat the timeouts of
 * its probes. A trace must also work without a server, so a failure of the barrier is ignored.
 * @param to `TO[:PORT]`
 * @param settling the client for the barrier
 */
export async function traceByNames(
  client: JsonClient,
  from: string,
  to: string,
  settling = client,
): Promise<Trace> {
  const target = parseTarget(to);
  const [sender, receiver] = await Promise.all([podAddress(client, from), podAddress(client, target.to)]);
  await settling.json("GET", "/v1/heddle/wait?timeout=2s").catch(() => undefined);
  return traceAcrossNodes(client, { ...target, from: sender ?? from, to: receiver ?? target.to });
}

/**
 * Looks up `NAMESPACE/NAME` first, because a node would ask upstream DNS servers for the pod of another node. Without a
 * server, the node still finds its own pods. @throws CLI_NOT_FOUND, CLI_USAGE
 */
async function podAddress(client: JsonClient, name: string): Promise<string | undefined> {
  if (!name.includes("/")) return undefined;
  return containerAddress(client, name).catch((error: unknown) => {
    if (isFabricError(error, "CLI_NOT_FOUND") || isFabricError(error, "CLI_USAGE")) throw error;
    return undefined;
  });
}

/** A node knows only its own containers by name. The others are looked up when an end is unknown, because that asks all nodes. */
async function traceAcrossNodes(client: JsonClient, request: TraceRequest): Promise<Trace> {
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
function addressOf(client: JsonClient, name: string): Promise<string | undefined> {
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

/** For a trace without a broken hop. Claims no more than the packets have shown. */
export function traceVerdict({ hops, port, undecided }: Trace): string {
  if (undecided)
    return "No verdict: the address is outside of the tenant's networks, and no packet was sent.";
  const isUnchecked = (name: string) => hops.some(({ hop, unchecked }) => unchecked && hop === name);
  if (isUnchecked("probe")) return "No checked hop is broken.";
  if (port === undefined) return "Pings pass. Add a port to try a connection.";
  if (isUnchecked("instances")) return "The connection works for the instances that were tried.";
  return isUnchecked("size") ? "The connection opens, and small packets pass." : "The connection works.";
}

export function traceEndText({ kind, address, container, node }: Trace["from"]): string {
  if (kind === "outside") return address;
  const name = kind === "node" ? `node ${node}` : container;
  const place = kind === "node" || node === undefined ? "" : ` on ${node}`;
  return name === undefined ? `${address}${place}` : `${name} (${address}${place})`;
}
