/**
 * `/v1/snapshot`: everything that people wrote, as one archive of a single revision.
 */
import { FabricError } from "../../../base/errors/index.ts";
import { count, someOf } from "../../../base/text/index.ts";
import {
  entriesIn,
  leftOutText,
  misplacement,
  type RegistryReads,
  SavedOwners,
  type SnapshotRecord,
  savedTenants,
  snapshotRecords,
  tenantsAt,
} from "../../../registry/index.ts";
import type { RouteBackends } from "../../access/route-backends.ts";
import { type ReadContext, readHeaders } from "../../blocking/blocking.ts";
import { assertDatacenter, readMode } from "../../blocking/read-mode.ts";
import { badRequest } from "../../http/query.ts";
import { type ApiResponse, empty } from "../../http/request.ts";
import { type Call, json, type Route } from "../../http/route.ts";
import { packForConsul, packSnapshot } from "../snapshot/archive.ts";
import { unpackUpload } from "../snapshot/upload.ts";

/** The routes read and replace everything, so they use the unfiltered registry and check for that right. */
export interface SnapshotContext
  extends Pick<ReadContext, "registry" | "defaultPolicy" | "writes" | "warnings">,
    Pick<RouteBackends, "unfiltered" | "setRecords"> {
  readonly wallMs: () => number;
}

export function snapshotRoute(context: SnapshotContext): Route {
  const { registry, wallMs } = context;
  const save = async (call: Call): Promise<ApiResponse> => {
    const { query, request } = call;
    const everything = context.unfiltered(call);
    const mode = readMode(query, registry.datacenter);
    const pack = packerOf(call);
    // A snapshot contains all writes that were confirmed before the request, unless the client accepts stale data.
    if (mode !== "stale") await registry.barrier();
    const headers = { ...readHeaders(context, registry.index, mode), "Content-Type": "application/x-gzip" };
    if (request.method === "HEAD") return empty(200, headers);
    const { revision, records } = snapshotRecords(everything, await context.setRecords?.());
    const at = new Date(wallMs()).toISOString();
    return {
      status: 200,
      headers,
      body: pack(
        { datacenter: registry.datacenter, revision, at, tenants: savedTenants(everything.tenancy) },
        records,
      ),
    };
  };

  const restore = async (call: Call): Promise<ApiResponse> => {
    const { query, request } = call;
    call.rights().assert("acl", "", "write");
    assertDatacenter(query, registry.datacenter);
    const { head, records } = await unpackUpload(request);
    if (head.version === 2) throw backupRefused();
    await registry.barrier();
    const everything = context.unfiltered(call);
    const tenants = query.flag("adopt", "Invalid value for ?adopt")
      ? undefined
      : tenantsAt(head, everything.tenancy);
    const hasTenants = tenants && tenants.length + everything.tenancy.tenants.size > 0;
    const owners = hasTenants ? new SavedOwners(tenants, everything.tenancy, entriesIn(records)) : undefined;
    if (!everything.tenancy.isEmpty) assertPlaced(everything, records, owners);
    if (!owners?.leftOut.length) {
      await context.writes(call).restoreSnapshot(records);
      return empty();
    }
    const current = [...snapshotRecords(everything, await context.setRecords?.()).records];
    await context.writes(call).restoreSnapshot(owners.replacement(records, current));
    // Consul's command shows neither the body nor the header, so the log has the warning too.
    const { leftOut } = owners;
    const warnings = leftOut.map((each) => `the restore of a snapshot has ${leftOutText(each)}`);
    return json(call, { leftOut }, context.warnings.headers(warnings));
  };

  return { path: "/v1/snapshot", methods: { GET: save, PUT: restore } };
}

/** @throws REGISTRY_SNAPSHOT_BLOCKED if the catalog would refuse a service that the restore writes */
function assertPlaced(
  registry: RegistryReads,
  records: readonly SnapshotRecord[],
  owners: SavedOwners | undefined,
): void {
  const misplaced = entriesIn(records).flatMap((entry) =>
    entry.kind === "service" && !owners?.refusal(entry) && misplacement(registry, entry.data)
      ? entry.name
      : [],
  );
  if (misplaced.length === 0) return;
  throw new FabricError(
    "REGISTRY_SNAPSHOT_BLOCKED",
    `restore snapshot: the addresses of ${count(misplaced.length, "service")} (${someOf(misplaced)}) belong to another owner by now; add --user-data --prune, which skips them. Nothing was changed`,
  );
}

function backupRefused(): FabricError {
  return new FabricError(
    "REGISTRY_SNAPSHOT_INVALID",
    "restore snapshot: the file is a complete backup; run `heddle snapshot restore FILE` with --key, --prefix, --policy or --user-data, or with --store to replace a lost store. Nothing was changed",
  );
}

function packerOf({ query }: Call): typeof packSnapshot {
  const format = query.get("format") || "consul";
  if (format === "lines") return packSnapshot;
  if (format === "consul") return packForConsul;
  throw badRequest(`Invalid format ${JSON.stringify(format)}: expected "consul" or "lines"`);
}
