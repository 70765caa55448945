/**
 * The file `join.json` of a server that joins, or has joined, with a token. It is written before each step that another
 * server can see, so that the same command continues after a kill.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { FabricError } from "../../../base/errors/index.ts";
import { makeDirectory, readText, writeWhole } from "../../../base/files/index.ts";
import { parseJson } from "../../../base/text/index.ts";
import type { ServerOptions } from "../../process/options.ts";
import type { Invitation } from "./member/member-directory.ts";

export interface JoinRecord {
  /** A secret that lets this server repeat its request with a token that it has used up. */
  readonly claim?: string | undefined;
  /** The token that has admitted this server. */
  readonly tokenId?: string | undefined;
  /** The fabric's default ACL policy, if the server had no `--acl` of its own. */
  readonly acl?: ServerOptions["acl"];
  /** Present from the admission until the server has its member. */
  readonly pending?: PendingJoin | undefined;
}

interface PendingJoin extends Pick<ServerOptions, "datacenter" | "acl"> {
  readonly invitation: Invitation;
  readonly move: string;
  /** True once the files of an earlier member are deleted. */
  readonly isCleared?: boolean;
}

/** The folder of a server's member. It exists only on a server that has one. */
export function memberDirectory(dataDir: string): string {
  return join(dataDir, "etcd");
}

/** The folder with which the agent of `heddle up` reaches the other servers (daemon/spare-access.ts). */
export function spareDirectory(dataDir: string): string {
  return join(dataDir, "spare");
}

/** True from the admission on, and on the first server from the first admission on. */
export function runsEtcd(dataDir: string): boolean {
  return existsSync(memberDirectory(dataDir)) || isInvited(dataDir);
}

function isInvited(dataDir: string): boolean {
  try {
    return readJoinRecord(dataDir).pending !== undefined;
  } catch {
    return false;
  }
}

export function joinRecordPath(dataDir: string): string {
  return join(dataDir, "join.json");
}

/** @throws FILES_READ_FAILED, DAEMON_CANNOT_GROW */
export function readJoinRecord(dataDir: string): JoinRecord {
  const path = joinRecordPath(dataDir);
  const record = existsSync(path) ? parseJson(readText("", path)) : {};
  if (typeof record === "object" && record !== null) return record;
  throw new FabricError(
    "DAEMON_CANNOT_GROW",
    `read ${path}: the file is damaged; delete it, and give this server the same --acl as the others`,
  );
}

export function writeJoinRecord(dataDir: string, record: JoinRecord): void {
  makeDirectory(dataDir, 0o700);
  writeWhole(joinRecordPath(dataDir), JSON.stringify(record), 0o600);
}
