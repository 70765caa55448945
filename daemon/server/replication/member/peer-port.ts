/**
 * Asks a member on its port for peers. That port answers from the start of etcd, whereas the port for clients stays silent
 * until the member has been part of a quorum. etcd accepts a peer only from an address in the peer's certificate, so an
 * answer also proves that no NAT is in between.
 */

import type { TLSSocket } from "node:tls";
import type { Ip } from "../../../../base/addr/index.ts";
import { readBody, sendRequest } from "../../../../base/http/index.ts";
import { addressIn, peerUrl } from "./addresses.ts";
import type { KnownMember } from "./member-directory.ts";

export interface PeerAnswer {
  /** The name in the member's certificate. */
  readonly name: string;
  /** The members as this one knows them, which may be outdated. */
  readonly members: readonly (Omit<KnownMember, "address"> & { readonly peerAddress: Ip })[];
}

/** Returns undefined unless a member of the same cluster answers. The texts of `tls` are PEM. */
export function askPeer(
  address: Ip,
  tls: { readonly ca: string; readonly cert: string; readonly key: string },
  timeoutMs: number,
): Promise<PeerAnswer | undefined> {
  return sendRequest({ ...tls, url: `${peerUrl(address)}/members`, agent: false, timeoutMs })
    .then(async (response) => {
      const name = String((response.socket as TLSSocket).getPeerCertificate().subject.CN);
      const listed: readonly Listed[] = JSON.parse(String(await readBody(response)), withExactIds);
      return { name, members: listed.map(memberOf) };
    })
    .catch(() => undefined);
}

interface Listed {
  readonly id: string;
  readonly isLearner?: boolean;
  readonly name?: string;
  readonly peerURLs: readonly [string];
}

/** An id has 64 bits, which no number holds. */
function withExactIds(key: string, value: unknown, context?: { readonly source: string }): unknown {
  return key === "id" && context ? BigInt(context.source).toString(16) : value;
}

function memberOf({
  id,
  isLearner = false,
  name = "",
  peerURLs: [url],
}: Listed): PeerAnswer["members"][number] {
  return { id, name, isLearner, peerAddress: addressIn(url) };
}
