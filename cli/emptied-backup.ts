/**
 * Keeps the backup of an emptied store from becoming the newest one in its directory. An operator restores the newest file,
 * and the timer deletes the oldest, so hourly backups of an empty fabric would displace all good ones.
 *
 * Cost: none for a fabric with nodes and user data. Otherwise the newest files with the same extension are read.
 */
import { readdirSync, statSync } from "node:fs";
import { dirname, extname, join } from "node:path";
import { FabricError } from "../base/errors/index.ts";
import { shellOperands } from "../base/text/index.ts";
import { ipamKeys, type NetworkRecord } from "../ipam/index.ts";
import { isSnapshotRecord, type SnapshotRecord } from "../registry/index.ts";
import { unpackFile } from "./backup-input.ts";

/** Maximum number of files that are read in the search for the previous complete backup. */
const filesReadMax = 5;

/** @throws CLI_CONFLICT if the records lack the fabric of the previous complete backup beside `file` */
export async function assertNotEmptied(file: string, records: readonly SnapshotRecord[]): Promise<void> {
  if (nodesOf(records).length > 0 && records.some(isSnapshotRecord)) return;
  for (const path of newestBeside(file)) {
    const previous = await unpackFile(path).catch(() => undefined);
    if (previous?.head.version !== 2) continue;
    if (!isEmptied(records, previous.records)) return;
    throw new FabricError(
      "CLI_CONFLICT",
      `save ${file}: the store lacks the fabric that the previous backup has; if the store was lost, run \`heddle snapshot restore ${shellOperands(path)}\`, otherwise add --allow-empty`,
      { details: { previous: path } },
    );
  }
}

/** Nodes without containers join an emptied store by themselves. It then has their names, but none of the networks. */
function isEmptied(records: readonly SnapshotRecord[], previous: readonly SnapshotRecord[]): boolean {
  const nodes = nodesOf(records);
  const before = new Set(nodesOf(previous));
  if (nodes.length === 0) return before.size > 0;
  const networks = new Set(networksOf(previous));
  return (
    nodes.some((node) => before.has(node)) &&
    networks.size > 0 &&
    !networksOf(records).some((each) => networks.has(each))
  );
}

function nodesOf(records: readonly SnapshotRecord[]): readonly string[] {
  return records.flatMap(({ key }) => (key.startsWith(ipamKeys.nodes) ? key : []));
}

/** The time of its creation tells a network from a later one of the same name. */
function networksOf(records: readonly SnapshotRecord[]): readonly string[] {
  return records
    .filter(({ key }) => key.startsWith(ipamKeys.networks))
    .map(
      ({ key, value }) =>
        `${key} ${(JSON.parse(Buffer.from(value).toString()) as NetworkRecord).createdAtMs}`,
    );
}

function newestBeside(file: string): readonly string[] {
  const directory = dirname(file);
  return readdirSync(directory, { withFileTypes: true })
    .filter((entry) => entry.isFile() && extname(entry.name) === extname(file))
    .map(({ name }) => join(directory, name))
    .map((path) => ({ path, atMs: statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0 }))
    .toSorted((a, b) => b.atMs - a.atMs)
    .slice(0, filesReadMax)
    .map(({ path }) => path);
}
