/**
 * Decides how one of the servers of `server.nodes` starts: on the data that its node has, as the founder of the fabric, or
 * with the token that the other servers have left for it (invitations.ts).
 *
 * Always holds: only one node may start on an empty store, and none once the Lease says that further servers were invited.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { runsEtcd } from "../../daemon/index.ts";
import { readMarker } from "../../store/index.ts";
import type { Installation } from "./installation.ts";
import { readInvitations } from "./invitations.ts";
import { hasGrown, type Lease, type PreparedStore, prepareStore, readLease } from "./store-record.ts";

export interface StartOptions extends Installation {
  /** The node on which this pod runs. */
  readonly node: string;
  readonly dataDir: string;
  readonly clock: Clock;
}

export interface ServerStart {
  readonly token?: string | undefined;
  readonly prepared?: PreparedStore;
}

/** A member must not depend on the API server, which may be down for the same reason as the member was. */
const memberWaitMs = 3000;

/** @throws CLI_CONFLICT while the server must not start, and errors of the API server */
export async function planStart(options: StartOptions): Promise<ServerStart> {
  const { node, dataDir, clock } = options;
  const file = join(dataDir, "store.sqlite");
  const hasStore = existsSync(file) && !readMarker(file);
  const reading = Promise.all([readLease(options), readInvitations(options)]);
  if (!hasStore && (existsSync(file) || runsEtcd(dataDir))) {
    const [lease, invitations] =
      (await Promise.race([reading, clock.sleep(memberWaitMs)]).catch(() => undefined)) ?? [];
    if (lease && !hasGrown(lease) && founderOf(lease) !== node) throw outdated(node);
    // The others may have forgotten this member while it was off.
    return { token: invitations?.tokens.get(node) };
  }

  const [lease, { nodes, tokens }] = await reading;
  const founder = founderOf(lease) ?? nodes[0];
  if (founder === node && (hasStore || !hasGrown(lease))) {
    return {
      prepared: await prepareStore({ ...options, store: `sqlite:${file}`, access: {}, isPinned: true }),
    };
  }
  if (!hasGrown(lease) && !nodes.includes(founder ?? ""))
    throw refused(`the store is on node ${founder}; add that node to server.nodes`);
  if (hasStore) throw outdated(node);
  const token = tokens.get(node);
  if (token !== undefined) return { token };
  throw refused(
    `${node} has no data, and waits for a token from a running server; if \`heddle server ls\` still lists it, run \`heddle server forget\` with that name`,
  );
}

function founderOf(lease: Lease | undefined): string | undefined {
  const place = lease?.spec.holderIdentity;
  if (!place?.includes(":")) return place;
  throw refused(
    `the store is in your own etcd (${place}); set etcd.endpoints again, or restore a backup into one server first`,
  );
}

function outdated(node: string): FabricError {
  return refused(
    `${node} has another store than the cluster's; move /var/lib/heddle-server away on that node`,
  );
}

function refused(why: string): FabricError {
  return new FabricError("CLI_CONFLICT", `start the server: ${why}`);
}
