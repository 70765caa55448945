/**
 * `heddle recover addresses`: tells this server where the other members are now. Each address must prove itself with the
 * certificate of a member. The request is a file, because a server without a quorum cannot check a token.
 */
import type { Ip } from "../../../../base/addr/index.ts";
import type { Clock } from "../../../../base/clock/index.ts";
import { etcdPorts } from "./addresses.ts";
import { refused } from "./cluster-client.ts";
import { memberLimits } from "./limits.ts";
import { MemberDirectory, type Move, textOf } from "./member-directory.ts";
import { askPeer } from "./peer-port.ts";

/** Time for which etcd's ports admit the new addresses, so that the operator can visit all servers. */
const expectedMs = 600_000;
const publicAdvice =
  ". That server needs the address as --public-address, unless its status names it. If this server has a new address too, run this command there, and then again here";
const action = "tell etcd the new addresses";

/** Resolves when the cluster has recorded the addresses. @throws ETCD_CHANGE_REFUSED, ETCD_MEMBER_STATE */
export async function announceMoves(
  path: string,
  addresses: readonly Ip[],
  clock: Clock,
): Promise<readonly Move[]> {
  const directory = new MemberDirectory(path);
  const record = directory.read();
  if (record?.phase !== "member")
    throw directory.unfit(action, "there is no member", "run this on a server, or give its --data-dir");
  // The other servers may have to be told too, before they let this one connect.
  directory.expect(addresses, clock.wallMs() + expectedMs);
  const findEndMs = clock.monotonicMs() + memberLimits.findMs;
  const find = async (to: Ip): Promise<Move> => {
    // Either server may be just about to follow its address, and renews its certificate then.
    for (; clock.monotonicMs() < findEndMs; await clock.sleep(memberLimits.retryMs)) {
      const tls = { ca: record.authority.certificate, cert: textOf(directory.tls.certFile), key: record.key };
      const answer = await askPeer(to, tls, memberLimits.probeMs);
      const member = answer?.members.find(({ name }) => name === answer.name);
      if (member) return { name: member.name, from: member.peerAddress, to };
    }
    throw refused(
      action,
      `no server of this fabric answers on TCP port ${etcdPorts.peer} of ${to}; check the address, the firewall, and that Heddle runs on both machines${record.publicAddress ? publicAdvice : ""}`,
    );
  };
  const moves = (await Promise.all(addresses.map(find))).filter(({ name }) => name !== record.name);
  if (moves.length === 0)
    throw refused(action, "that is this server; give the addresses of the other servers");
  directory.moves = moves;
  const endMs = clock.monotonicMs() + memberLimits.forceMs;
  while (directory.moves.length > 0) {
    if (clock.monotonicMs() > endMs)
      throw refused(
        action,
        "etcd has no quorum yet, and this server keeps trying; run this on the other servers too",
      );
    await clock.sleep(memberLimits.retryMs);
  }
  return moves;
}
