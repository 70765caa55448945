/**
 * The joining server's side of an admission (admission.ts). A probe comes first, so that a refusal by either side changes
 * nothing and spends no token. The invitation is then stored, and the next start of the server turns it into a member.
 */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { type Ip, joinHostPort } from "../../../base/addr/index.ts";
import { systemClock as clock, waitAtMost } from "../../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import {
  askToAdmitServer,
  authorityOfToken,
  parseServerToken,
  splitHostPort,
} from "../../../control/index.ts";
import { readMarker } from "../../../store/index.ts";
import type { ServerJoin, ServerOptions } from "../../process/options.ts";
import { whileGreeting } from "./call-back.ts";
import { readJoinRecord, writeJoinRecord } from "./join-record.ts";
import { memberLimits } from "./member/limits.ts";
import type { Invitation } from "./member/member-directory.ts";
import { checkEtcdHost, etcdPhase } from "./member/member-host.ts";
import { findEtcd } from "./member/program.ts";
import { type MemberPlace, memberOf, storeFile } from "./member-place.ts";

export const enlistLimits = {
  /** Time for which a joining server tries servers that it cannot reach. */
  reachMs: 15_000,
  /** Time for the first server to start etcd and to move its store. */
  admitMs: 180_000,
  retryMs: 500,
} as const;

/** The reply to a joining server. */
export interface Admission extends Pick<ServerOptions, "datacenter" | "acl"> {
  /** The version of etcd that the program of the new server must fit. */
  readonly version?: string | undefined;
  /** Identifies the store in etcd. A probe lacks it if the store has not moved yet. */
  readonly move?: string | undefined;
  /** The address of the admitting server, and what it has read at the joining one (call-back.ts). Only a probe has them. */
  readonly address?: Ip;
  readonly greetings?: readonly string[];
  /** Absent in the reply to a probe. */
  readonly invitation?: Invitation;
}

type ProbeOptions = MemberPlace & Pick<ServerOptions, "store">;
type EnlistOptions = ProbeOptions & Pick<ServerOptions, "datacenter" | "acl">;

/**
 * Returns the settings of the fabric if it would admit this server. Changes nothing on either side.
 * @throws DAEMON_CANNOT_GROW, CONTROL_TOKEN_REFUSED, CONTROL_UNAVAILABLE, ETCD_PROGRAM_UNFIT, ETCD_CANNOT_LISTEN
 */
export async function probeAdmission(
  options: ProbeOptions,
  join: ServerJoin,
  waitMs = 0,
): Promise<Admission> {
  const file = storeFile(options.store);
  if (file === undefined)
    throw refused(
      "--store names another store; remove it, because the servers share an etcd that Heddle runs",
    );
  const marker = readMarker(file);
  if (!marker && existsSync(file))
    throw refused(
      `${file} is the store of another fabric; move that file away, or choose another --data-dir`,
    );
  if (!options.grpc)
    throw refused("other hosts could not reach this server; add --grpc, for example 0.0.0.0:8502");
  const own = memberOf(options);
  const hasMember = etcdPhase(own.directory) !== undefined;
  // A member that is to be replaced may still have the ports.
  await (hasMember ? findEtcd() : checkEtcdHost(own));
  const probe = () => ask(options, join, readJoinRecord(options.dataDir).claim, waitMs, true);
  const { reply: admission, unreached } = await whileGreeting(own.address, probe);
  if (unreached.length > 0)
    throw refused(
      `the admitting server cannot reach this one at ${own.address} on TCP port ${unreached.join(" or ")}; choose another address with --advertise, or open the firewall`,
    );
  await assertReachable(admission, join);
  if (marker && hasMember && marker.move !== admission.move)
    throw refused(`${own.directory} has the store of another fabric; delete it with \`heddle down --purge\``);
  await findEtcd(admission.version);
  return admission;
}

/** The join may go to another address than the one on which that server's member listens. @throws DAEMON_CANNOT_GROW */
async function assertReachable({ address, move }: Admission, { servers, token }: ServerJoin): Promise<void> {
  const given = servers.map(splitHostPort);
  // Once the store has moved, another server has joined at that address.
  if (address === undefined || move !== undefined || given.some(({ host }) => host === address)) return;
  const attempts = given.map(({ port }) =>
    authorityOfToken(joinHostPort(address, port), parseServerToken(token)),
  );
  if (await waitAtMost(clock, memberLimits.callBackMs, Promise.any(attempts)).catch(() => undefined)) return;
  throw refused(
    `the first server has the address ${address}, which does not lead there from this machine; give that server another with --advertise`,
  );
}

/** Gets the invitation and stores it. Does nothing if the token has admitted this server before. @throws as `probeAdmission` */
export async function enlist(options: EnlistOptions, join: ServerJoin, waitMs = 0): Promise<void> {
  const { dataDir } = options;
  const record = readJoinRecord(dataDir);
  const tokenId = parseServerToken(join.token).id;
  if (record.tokenId === tokenId) return;
  const { datacenter, acl } = await probeAdmission(options, join, waitMs);
  if (datacenter !== options.datacenter)
    throw refused(`the fabric is datacenter ${datacenter}; add --datacenter ${datacenter}`);
  if (options.acl !== undefined && options.acl !== (acl ?? "off"))
    throw refused(`the fabric has ${acl ? `--acl ${acl}` : "no ACLs"}; remove --acl from this server`);
  const { claim = randomBytes(32).toString("base64url") } = record;
  writeJoinRecord(dataDir, { ...record, claim });
  const { invitation, move } = await ask(options, join, claim, enlistLimits.admitMs, false);
  if (!invitation || move === undefined)
    throw refused("the reply is incomplete; install the same release on both servers");
  const pending = { invitation, move, datacenter, ...(acl && { acl }) };
  writeJoinRecord(dataDir, { tokenId, acl: options.acl ? undefined : acl, pending });
}

/** Tries the servers in turn, and again for `waitMs` while none answers. */
async function ask(
  options: MemberPlace,
  { servers, token }: ServerJoin,
  claim: string | undefined,
  waitMs: number,
  isProbe: boolean,
): Promise<Admission> {
  const { name, address } = memberOf(options);
  const request = { name, address, isProbe, claim: claim ?? "" };
  const endMs = clock.monotonicMs() + waitMs;
  for (;;) {
    let last: FabricError | undefined;
    for (const server of servers) {
      try {
        return JSON.parse(await askToAdmitServer(server, parseServerToken(token), request)) as Admission;
      } catch (error) {
        if (!isFabricError(error) || !/^CONTROL_(UNAVAILABLE|TIMEOUT)$/.test(error.code)) throw error;
        last = error;
      }
    }
    if (clock.monotonicMs() >= endMs) {
      const why = last?.message.split(";", 1)[0];
      const fix =
        "check the address, which --advertise chooses on that server, and run `heddle doctor` on that server to find a firewall that blocks the port";
      throw new FabricError("CONTROL_UNAVAILABLE", `${why}; ${fix}`, { cause: last });
    }
    await clock.sleep(enlistLimits.retryMs);
  }
}

function refused(why: string): FabricError {
  return new FabricError("DAEMON_CANNOT_GROW", `join as a server: ${why}`);
}
