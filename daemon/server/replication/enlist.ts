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
import { closedPorts, findWay, greet, portsWithout } from "./call-back.ts";
import { readJoinRecord, writeJoinRecord } from "./join-record.ts";
import { rendezvousLimits } from "./limits.ts";
import { etcdPorts } from "./member/addresses.ts";
import { memberLimits } from "./member/limits.ts";
import type { Invitation } from "./member/member-directory.ts";
import { checkEtcdHost, etcdPhase } from "./member/member-host.ts";
import { findEtcd } from "./member/program.ts";
import { hostHas, nearbyAddress } from "./member/whereabouts.ts";
import { type MemberPlace, memberOf, storeFile } from "./member-place.ts";
import { type Counterpart, obstacleOf } from "./reach-verdict.ts";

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
  /** Takes the place of those two if a public address is involved. */
  readonly servers?: readonly Counterpart[];
  /** The address from which the probe has come. */
  readonly source?: Ip | undefined;
  /** The joining server's address, if `probeAdmission` has found that it can join at a public one. */
  readonly publicAddress?: Ip | undefined;
  /** Absent in the reply to a probe. */
  readonly invitation?: Invitation;
}

type ProbeOptions = MemberPlace & Pick<ServerOptions, "store"> & { readonly publicIp?: Ip | undefined };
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
  const attempt = (publicIp: Ip | undefined) => probeAs({ ...options, publicIp }, join, waitMs, hasMember);
  const admission = await attempt(options.publicIp).catch((error: unknown) => {
    if (!isFabricError(error) || error.details["mayStayPrivate"] !== true) throw error;
    // Such servers have joined at their private addresses before they could have public ones.
    return attempt(undefined).catch(() => Promise.reject(error));
  });
  if (marker && hasMember && marker.move !== admission.move)
    throw refused(`${own.directory} has the store of another fabric; delete it with \`heddle down --purge\``);
  await findEtcd(admission.version);
  return admission;
}

/** Tests the way between this server and the others, in both directions. @throws DAEMON_CANNOT_GROW */
async function probeAs(
  options: ProbeOptions,
  join: ServerJoin,
  waitMs: number,
  hasMember: boolean,
): Promise<Admission> {
  const { name, address } = memberOf(options);
  const { publicIp: publicAddress } = options;
  const greeter = await greet([address, ...(publicAddress && hostHas(publicAddress) ? [publicAddress] : [])]);
  const request = { claim: readJoinRecord(options.dataDir).claim, greeting: greeter.greeting, isProbe: true };
  const probe = () => ask(options, join, request, waitMs);
  let reply: Admission;
  try {
    reply = await probe();
    // A server that has just joined answers once it has loaded the store.
    for (
      let asked = 1;
      asked < rendezvousLimits.requestsMax && reply.servers?.some(({ inbound }) => !inbound);
      asked++
    )
      reply = await probe();
  } finally {
    greeter.close();
  }
  const { source, greetings, servers } = reply;
  const seenAs = source && source !== publicAddress && !hostHas(source) ? source : undefined;
  // A member that is to be replaced may still have the ports.
  const isTested = greeter.isListening || !hasMember;
  if (!servers) {
    const unreached = isTested && greetings ? portsWithout(greeter.greeting, greetings) : [];
    const behindNat = seenAs && `; for a server at another site, set --public-address ${seenAs}`;
    if (unreached.length > 0)
      throw refused(
        `the admitting server cannot reach this one at ${address} on TCP port ${unreached.join(" or ")}; choose another address with --advertise, or open the firewall${behindNat ?? ""}`,
      );
    await assertReachable(reply, join);
    return reply;
  }
  const [tested] = await Promise.all([
    Promise.all(servers.map((server) => tryServer(server, publicAddress !== undefined, isTested))),
    assertFirstReachable(reply, join, seenAs),
  ]);
  const isSecond = reply.move === undefined;
  const obstacle = obstacleOf(
    { own: { name, privateAddress: address, publicAddress }, seenAs, isSecond },
    tested,
  );
  if (!obstacle) return { ...reply, publicAddress };
  const isPrivate = isSecond || tested.every((each) => each.address !== each.publicAddress);
  const isUnable = ({ inbound, outbound }: Counterpart) =>
    !inbound || [inbound.way, outbound?.way].includes("unprivileged");
  throw new FabricError("DAEMON_CANNOT_GROW", `join as a server: ${obstacle.summary}`, {
    fix: obstacle.fix,
    details: { mayStayPrivate: publicAddress !== undefined && isPrivate && tested.some(isUnable) },
  });
}

/** An open port is no proof of identity, so the private address counts only if the way back is private too. */
async function tryServer(server: Counterpart, isPublic: boolean, isTested: boolean): Promise<Counterpart> {
  const inbound = isTested ? server.inbound : server.inbound && ({ way: "direct", unreached: [] } as const);
  const mayBeNearby =
    server.address === server.publicAddress && !(isPublic && server.inbound?.way === "direct");
  const nearby = mayBeNearby ? nearbyAddress(server) : undefined;
  // Two sites may have the same private address.
  const test = async (ip: Ip) => (hostHas(ip) ? Object.values(etcdPorts) : closedPorts(ip, clock));
  return { ...server, inbound, outbound: await findWay(server.address, nearby, test, clock) };
}

/** Nobody has tested the first server's address, and it has no filter yet that would refuse a wrong source. */
async function assertFirstReachable(
  reply: Admission,
  join: ServerJoin,
  seenAs: Ip | undefined,
): Promise<void> {
  const [first] = reply.servers ?? [];
  if (!first?.publicAddress || reply.move !== undefined || first.inbound?.way !== "direct") return;
  if (seenAs && join.servers.every((server) => splitHostPort(server).host === first.address))
    throw refused(
      `the connections of this machine come from ${seenAs}, which etcd would refuse; let its NAT translate both directions to the --public-address`,
    );
  // A neighbour may not reach the public address at all.
  if (
    first.publicAddress &&
    join.servers.some((server) => splitHostPort(server).host === first.privateAddress)
  )
    return;
  await assertReachable({ ...reply, address: first.address }, join, true);
}

/** The join may go to another address than the one on which that server's member listens. @throws DAEMON_CANNOT_GROW */
async function assertReachable(
  { address, move }: Admission,
  { servers, token }: ServerJoin,
  isPublic = false,
): Promise<void> {
  const given = servers.map(splitHostPort);
  // Once the store has moved, another server has joined at that address.
  if (address === undefined || move !== undefined || given.some(({ host }) => host === address)) return;
  const attempts = given.map(({ port }) =>
    authorityOfToken(joinHostPort(address, port), parseServerToken(token)),
  );
  if (await waitAtMost(clock, memberLimits.callBackMs, Promise.any(attempts)).catch(() => undefined)) return;
  throw refused(
    `the first server has the address ${address}, which does not lead there from this machine; ${isPublic ? "correct its --public-address" : "give that server another with --advertise, or with --public-address if it is behind NAT"}`,
  );
}

/** Gets the invitation and stores it. Does nothing if the token has admitted this server before. @throws as `probeAdmission` */
export async function enlist(options: EnlistOptions, join: ServerJoin, waitMs = 0): Promise<void> {
  const { dataDir } = options;
  const record = readJoinRecord(dataDir);
  const tokenId = parseServerToken(join.token).id;
  if (record.tokenId === tokenId) return;
  const { datacenter, acl, publicAddress } = await probeAdmission(options, join, waitMs);
  if (datacenter !== options.datacenter)
    throw refused(`the fabric is datacenter ${datacenter}; add --datacenter ${datacenter}`);
  if (options.acl !== undefined && options.acl !== (acl ?? "off"))
    throw refused(`the fabric has ${acl ? `--acl ${acl}` : "no ACLs"}; remove --acl from this server`);
  const { claim = randomBytes(32).toString("base64url") } = record;
  writeJoinRecord(dataDir, { ...record, claim });
  const request = { claim, greeting: randomBytes(16).toString("hex"), isProbe: false };
  const { invitation, move } = await ask(
    { ...options, publicIp: publicAddress },
    join,
    request,
    enlistLimits.admitMs,
  );
  if (!invitation || move === undefined)
    throw refused("the reply is incomplete; install the same release on both servers");
  const pending = { invitation, move, datacenter, ...(acl && { acl }) };
  writeJoinRecord(dataDir, { tokenId, acl: options.acl ? undefined : acl, pending });
}

/** Tries the servers in turn, and again for `waitMs` while none answers. */
async function ask(
  options: ProbeOptions,
  { servers, token }: ServerJoin,
  { claim = "", ...attempt }: { claim: string | undefined; greeting: string; isProbe: boolean },
  waitMs: number,
): Promise<Admission> {
  const { name, address } = memberOf(options);
  const request = { name, address, publicAddress: options.publicIp ?? "", claim, ...attempt };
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
        "check the address, which --advertise or --public-address chooses on that server, open that TCP port at its provider, and run `heddle doctor` on that server to find a firewall that blocks the port; at the server's own site, try its private address";
      throw new FabricError("CONTROL_UNAVAILABLE", `${why}; ${fix}`, { cause: last });
    }
    await clock.sleep(enlistLimits.retryMs);
  }
}

function refused(why: string): FabricError {
  return new FabricError("DAEMON_CANNOT_GROW", `join as a server: ${why}`);
}
