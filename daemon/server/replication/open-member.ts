/**
 * Gives a starting server its member of etcd: the one that it has, or a new one for a token or a stored invitation.
 *
 * Always holds: the file of the embedded store decides where the store is. A server that has joined gets the same marker
 * in that place as the server whose store has moved, so it can never found a fabric of its own by mistake.
 */
import { existsSync } from "node:fs";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import { shellWord } from "../../../base/text/index.ts";
import { placeMarker, readMarker } from "../../../store/index.ts";
import type { ServerContext } from "../server-part.ts";
import { enlist, enlistLimits } from "./enlist.ts";
import { readJoinRecord, writeJoinRecord } from "./join-record.ts";
import { etcdPorts } from "./member/addresses.ts";
import { EtcdMember } from "./member/etcd-member.ts";
import { etcdPhase, purgeEtcd, stopEtcd } from "./member/member-host.ts";
import type { MemberOptions } from "./member/member-options.ts";
import { storeFile } from "./member-place.ts";

/** Returns undefined if the store is not in an etcd that Heddle runs. @throws ETCD_MEMBER_STATE, and errors of a join */
export async function openMember(
  { options, clock, log }: ServerContext,
  own: MemberOptions,
): Promise<EtcdMember | undefined> {
  const { dataDir, join } = options;
  const { directory } = own;
  const file = storeFile(options.store);
  const hasMember =
    file !== undefined && readMarker(file) !== undefined && etcdPhase(directory) !== undefined;
  const needsToken = !hasMember || etcdPhase(directory) === "removed";
  // A member may have been forgotten while it was off, which only the other servers know.
  if (join)
    await enlist({ ...options, address: own.address }, join, needsToken ? enlistLimits.reachMs : 0).catch(
      (error: unknown) => {
        if (needsToken) throw error;
        log.info({ error }, "this server is a member already, and does not use --join-token");
      },
    );
  if (file === undefined) return undefined;

  const { pending, ...record } = readJoinRecord(dataDir);
  if (pending && (readMarker(file) || !existsSync(file))) {
    const { invitation, move } = pending;
    // The servers admit no member of theirs, so an earlier one in this directory is not in the cluster.
    if (!pending.isCleared) {
      await purgeEtcd(directory, clock);
      writeJoinRecord(dataDir, { ...record, pending: { ...pending, isCleared: true } });
    }
    log.info({ address: own.address }, "joining the etcd of the servers");
    const member = await EtcdMember.join(own, invitation).catch(withPorts);
    try {
      placeMarker(file, { ...member.store, move });
      writeJoinRecord(dataDir, record);
    } catch (error) {
      await member.close();
      throw error;
    }
    return member;
  }
  if (hasMember) return EtcdMember.open(own);
  if (existsSync(file) && !readMarker(file)) {
    // A move that did not finish has left this member, and the next admission continues with it.
    await stopEtcd(directory, clock);
    return undefined;
  }
  if (!existsSync(file) && etcdPhase(directory) === undefined && record.tokenId === undefined)
    return undefined;
  throw new FabricError(
    "ETCD_MEMBER_STATE",
    `start the server: ${existsSync(file) ? directory : file} is missing`,
    {
      fix: `run \`heddle server forget ${shellWord(own.name)}\` on another server, and join with a new token`,
    },
  );
}

function withPorts(cause: unknown): never {
  if (!isFabricError(cause, "ETCD_CHANGE_REFUSED")) throw cause;
  const ports = Object.values(etcdPorts).join(" and ");
  throw new FabricError(
    cause.code,
    `${cause.message}. The servers must reach each other on TCP ports ${ports}`,
    {
      cause,
    },
  );
}
