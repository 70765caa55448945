/**
 * Asks a member on its port for peers. That port answers from the start of etcd, whereas the port for clients stays silent
 * until the member has been part of a quorum. etcd accepts a peer only from an address in the peer's certificate, so an
 * answer also proves that no NAT is in between.
 */
import { get } from "node:https";
import { json } from "node:stream/consumers";
import type { TLSSocket } from "node:tls";
import type { Ip } from "../base/addr/index.ts";
import { addressIn, peerUrl } from "./addresses.ts";

export interface PeerAnswer {
  /** The name in the member's certificate. */
  readonly name: string;
  /** The members as this one knows them, which may be outdated. */
  readonly members: readonly { readonly name: string; readonly peerAddress: Ip }[];
}

/** Returns undefined unless a member of the same cluster answers. The texts of `tls` are PEM. */
export function askPeer(
  address: Ip,
  tls: { readonly ca: string; readonly cert: string; readonly key: string },
  timeoutMs: number,
): Promise<PeerAnswer | undefined> {
  return new Promise<PeerAnswer>((resolve, reject) => {
    const options = { ...tls, agent: false, signal: AbortSignal.timeout(timeoutMs) };
    get(`${peerUrl(address)}/members`, options, (response) => {
      const name = String((response.socket as TLSSocket).getPeerCertificate().subject.CN);
      json(response)
        .then((list) => resolve({ name, members: (list as readonly Listed[]).map(memberOf) }))
        .catch(reject);
    }).on("error", reject);
  }).catch(() => undefined);
}

interface Listed {
  readonly name?: string;
  readonly peerURLs: readonly [string];
}

function memberOf({ name = "", peerURLs: [url] }: Listed): PeerAnswer["members"][number] {
  return { name, peerAddress: addressIn(url) };
}
