/** `/v1/heddle/restore` and `/v1/heddle/backups`: the restore of chosen user data, and the records of backups. */
import * as z from "zod";
import { FabricError } from "../../base/errors/index.ts";
import { Shares } from "../../base/queue/index.ts";
import {
  type BackupOrigin,
  entryKinds,
  type Rights,
  restoreActions,
  type Selection,
  type SnapshotRecord,
} from "../../registry/index.ts";
import { snapshotBytesMax } from "../consul/snapshot/archive.ts";
import { tenantsOf } from "../consul/snapshot/snapshot.ts";
import { unpackUpload } from "../consul/snapshot/upload.ts";
import { badRequest } from "../http/query.ts";
import { empty } from "../http/request.ts";
import { type Call, json } from "../http/route.ts";
import type { TrustBackend } from "./fabric-backend.ts";
import { type Operation, operation } from "./operation.ts";
import { flag } from "./parameters.ts";
import { known } from "./trust.ts";

export const restoreLimits = {
  /** Unpacked size of a restore by a token without `acl:write`. Other tokens may send `snapshotBytesMax`. */
  restoreBytesMax: 64 * 1024 * 1024,
  /** Restores that a server receives or runs at the same time. */
  restoresMax: 4,
} as const;

/** A server creates them with its routes, on the first request. */
function shapes() {
  const action = z.enum(restoreActions);
  const step = z.strictObject({
    action: action.describe("`keep`: the backup lacks the entry. `same`: the entry is as in the backup."),
    kind: z.enum(entryKinds),
    name: z.string(),
    reason: z.string().exactOptional().describe("Why the entry is skipped."),
  });
  const result = z.strictObject({
    counts: z.record(action, z.int()),
    steps: z.array(step).describe("At most `restoreListedMax` per action."),
    leftOut: z
      .array(z.strictObject({ tenant: z.string(), entries: z.int(), reason: z.string() }))
      .exactOptional()
      .describe("The tenants whose entries are skipped, because these would change their owner."),
  });
  const outcome = z.strictObject({
    file: z.string().max(4096),
    everyMs: z.number().positive().exactOptional().describe("Interval of the job that made the backup."),
    error: z.string().max(1000).exactOptional().describe("Why the backup failed; absent for a good one."),
    isSaved: z
      .boolean()
      .exactOptional()
      .describe("The file is good, and `error` comes from `backup-command`."),
  });
  return { result, outcome };
}

export type RestoreResult = z.output<ReturnType<typeof shapes>["result"]>;
export type BackupOutcome = z.output<ReturnType<typeof shapes>["outcome"]>;

export interface RestoreRequest {
  readonly records: readonly SnapshotRecord[];
  readonly selection: Selection;
  /** Deletes the selected entries that the records lack. */
  readonly prunes: boolean;
  readonly isDryRun: boolean;
  /** Absent: each entry goes to the current owner of its name. */
  readonly origin?: BackupOrigin | undefined;
}

export interface BackupBackend {
  /** The caller has checked the rights. @throws REGISTRY_SNAPSHOT_NO_MATCH, REGISTRY_SNAPSHOT_BLOCKED */
  restore(request: RestoreRequest): Promise<RestoreResult>;
  record(server: string, outcome: BackupOutcome): Promise<void>;
  /** Stops expecting backups of one server, or of all. Returns their names. @throws DAEMON_SERVER_NOT_FOUND */
  unwatch(server: string | undefined): Promise<readonly string[]>;
}

/** @param trust present on the server's own socket, where complete backups are made */
export function backupOperations(
  backend: BackupBackend,
  trust: TrustBackend | undefined,
  server: string,
): readonly Operation[] {
  const { result, outcome } = shapes();
  const names = (description: string) => z.array(z.string()).exactOptional().describe(description);
  const running = new Shares({ max: restoreLimits.restoresMax });
  const restore = async (call: Call, request: Omit<RestoreRequest, "records">, adopts: boolean) => {
    const bytesMax = authorize(call.rights(), request.selection);
    const { tenant = "" } = call.rights();
    if (!running.enter(tenant))
      throw new FabricError(
        "API_LIMIT",
        `restore a backup: ${restoreLimits.restoresMax} restores are in progress; try again`,
      );
    try {
      const snapshot = await unpackUpload(call.request, bytesMax);
      const origin = adopts ? undefined : { at: snapshot.head.at, tenants: tenantsOf(snapshot) };
      return json(call, await backend.restore({ ...request, records: snapshot.records, origin }));
    } finally {
      running.leave(tenant);
    }
  };
  return [
    operation({
      id: "restore",
      needs: "guarded",
      method: "PUT",
      path: "/v1/heddle/restore",
      summary:
        "Restores chosen user data from a snapshot or a complete backup. Policies need `operator:write`, and `all` needs `acl:write`.",
      query: z.strictObject({
        key: names("Keys to restore."),
        prefix: names("Prefixes of keys to restore."),
        policy: names("Network policies to restore: `NETWORK/NAME`, `NETWORK/*` or `*`."),
        all: flag.describe("Restore all user data."),
        prune: flag.describe("Delete the chosen entries that the backup lacks."),
        adopt: flag.describe("Also restore the entries whose tenant is gone, or is another one by now."),
        "dry-run": flag.describe("Return the steps, and change nothing."),
      }),
      body: "bytes",
      answers: { 200: { description: "What happened to each chosen entry.", schema: result } },
      handle(call, { query }) {
        const { key: keys = [], prefix: prefixes = [], policy: policies = [], all = false } = query;
        const selection = { keys, prefixes, policies, all };
        return restore(
          call,
          { selection, prunes: !!query.prune, isDryRun: !!query["dry-run"] },
          !!query.adopt,
        );
      },
    }),
    operation({
      id: "recordBackup",
      needs: "operator:write",
      method: "POST",
      path: "/v1/heddle/backups",
      summary: "Records the outcome of a complete backup for the status. Only on a server's local socket.",
      body: outcome,
      answers: { 204: { description: "Done." } },
      async handle(_, { body }) {
        known(trust, "record a backup");
        await backend.record(server, body);
        return empty(204);
      },
    }),
    operation({
      id: "unwatchBackups",
      needs: "operator:write",
      method: "DELETE",
      path: "/v1/heddle/backups",
      summary: "Stops expecting regular backups, until the next one is reported.",
      query: z.strictObject({ server: z.string().exactOptional().describe("Default: all servers.") }),
      answers: { 200: { description: "The servers that were watched.", schema: z.array(z.string()) } },
      handle: async (call, { query }) => json(call, await backend.unwatch(query.server)),
    }),
  ];
}

/**
 * Checks the rights before the body is read, also for a dry run, which should predict a refusal. Returns the size that
 * the token may send. @throws REGISTRY_PERMISSION_DENIED, API_BAD_REQUEST
 */
function authorize(rights: Rights, { keys, prefixes, policies, all }: Selection): number {
  if (!all && keys.length + prefixes.length + policies.length === 0)
    throw badRequest("restore a backup: nothing is chosen; add key, prefix, policy or all");
  if (all) rights.assert("acl", "", "write");
  if (policies.length > 0) rights.assert("operator", "", "write");
  for (const key of keys) rights.assert("key", key, "write");
  for (const prefix of prefixes)
    if (!rights.allowsWritingUnder(prefix)) throw rights.denied("key", prefix, "write");
  return rights.allows("acl", "", "write") ? snapshotBytesMax : restoreLimits.restoreBytesMax;
}
