/**
 * Records that the agent keeps because Docker does not send them again. An engine does not repeat CreateNetwork
 * at its start, RequestAddress contains a pool but no network, and Join an endpoint without its addresses.
 * Plain JSON, as stored in the journal.
 *
 * The address itself is a lease of `ipam`, and the endpoints here show whether it is in use. So there is no
 * second list of addresses that could contradict the first.
 */
import type { Cidr, Ip, Mac } from "../../../base/addr/index.ts";
import type { PublishedPort } from "../../../overlay/index.ts";
import type { EndpointRef } from "../../../plugins/index.ts";
import type { BridgeOptions } from "./bridge-options.ts";

/**
 * The result of one RequestPool. Several pools may have the same block: each Docker network of this host has
 * its own pool.
 */
export interface DockerPool {
  readonly id: string;
  /** The subnet that Docker shows. */
  readonly cidr: Cidr;
  /** `--ip-range`: the source of this engine's addresses. */
  readonly range?: Cidr;
  /** The subnet has no range, and comes from a Compose file or has the option for it, so any address may be a fixed one. */
  readonly mayHaveFixed?: boolean;
  /** `--ipam-opt heddle.network`. */
  readonly wanted?: string;
  /**
   * The fabric network that provides the pool's addresses. Known when the block is one of its pools, or once
   * a Docker network uses the pool.
   */
  readonly network?: string;
  /** Docker network that uses the pool. */
  readonly takenBy?: string;
  /** `--gateway` of a network that does not exist yet. */
  readonly gateway?: Ip;
  /** `--aux-address` values of a network that does not exist yet. */
  readonly reserved: readonly Ip[];
  /** Wall clock. */
  readonly createdAtMs: number;
}

export interface DockerNetwork {
  readonly id: string;
  /** Name of the fabric network. */
  readonly network: string;
  /** Tells that network from later ones of its name. Absent in a record of 0.9.0 or earlier, until the collector has added it. */
  readonly mark?: string;
  /** True for a network without access to the outside. */
  readonly internal: boolean;
  readonly mtu?: number;
  /** Absent in a record of 0.7.0 or earlier, until `AccessReview` has read them from the engine. */
  readonly bridgeOptions?: BridgeOptions;
  /** `--aux-address` values, which no container gets. */
  readonly reserved: readonly Ip[];
  readonly createdAtMs: number;
}

export interface DockerEndpoint {
  readonly id: string;
  readonly networkId: string;
  readonly network: string;
  /** One per family. */
  readonly addresses: readonly Ip[];
  readonly mac: Mac;
  /** The name that the interface should have in the container, as by Compose's `interface_name`. */
  readonly ifname?: string;
  /** Set between Join and Leave. */
  readonly sandbox?: { readonly key: string; readonly gatewayNumber: number };
  readonly ports: readonly PublishedPort[];
  /** Docker released an address of this endpoint while it existed, and has probably forgotten it. A stored field. */
  readonly isForsaken?: true;
  readonly createdAtMs: number;
}

/** The address that a container has or had, and gets again at its next start. */
export interface KeptAddress {
  /** The address. */
  readonly id: Ip;
  /** Name of the fabric network. */
  readonly network: string;
  readonly networkId: string;
  /** Owner of the container's last lease of the address. */
  readonly owner: EndpointRef;
  /** Docker's id. */
  readonly container: string;
  readonly name: string;
  /** Set for a container of Compose, as in `ListedContainer`. */
  readonly replica?: string;
  /** The address that the container had before, if it lost that one at its last start. */
  readonly former?: Ip;
}
