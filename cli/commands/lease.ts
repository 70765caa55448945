/** `heddle lease`: shows or changes the length of node leases. */
import { count, formatDuration, someOf } from "../../base/text/index.ts";
import type { LeaseLengths } from "../../features/index.ts";
import { connect } from "../connection.ts";
import { duration, type RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";

const path = "/v1/heddle/lease-lengths";
const hourMs = 3600 * 1000;

interface LeaseOptions extends RemoteOptions {
  readonly ordinary?: string;
  readonly ephemeral?: string;
}

export async function lease(options: LeaseOptions): Promise<void> {
  const { ordinary, ephemeral } = options;
  const changes = {
    ...(ordinary !== undefined && { ordinaryMs: Math.round(duration("--ordinary", ordinary)) }),
    ...(ephemeral !== undefined && { ephemeralMs: Math.round(duration("--ephemeral", ephemeral)) }),
  };
  const client = connect(options);
  const result = await (Object.keys(changes).length > 0
    ? client.json<LeaseLengths>("PUT", path, changes)
    : client.json<LeaseLengths>("GET", path));
  print(options, result, () => describe(result));
}

function describe(lengths: LeaseLengths): string {
  const rows = (["ordinary", "ephemeral"] as const).map((kind) => [
    kind,
    daysAndHours(lengths[kind].lengthMs),
    daysAndHours(lengths[kind].reclaimAfterMs),
  ]);
  const longer = lengths.longerLeases.map(({ node, lengthMs }) => `${node} (${daysAndHours(lengthMs)})`);
  return [
    table(["NODES", "WORK WITHOUT A SERVER FOR", "BLOCKS ARE FREE AFTER"], rows),
    ...(longer.length > 0
      ? [`These nodes keep a longer lease until it expires or they leave the fabric: ${someOf(longer)}`]
      : []),
  ].join("\n");
}

/** Whole days would hide the margin. */
function daysAndHours(ms: number): string {
  const hours = Math.round(ms / hourMs);
  if (hours < 48) return formatDuration(ms);
  return `${count(Math.floor(hours / 24), "day")}${hours % 24 === 0 ? "" : ` ${hours % 24} h`}`;
}
