/**
 * The address of a server and of its member of etcd: the one on which it listens, or for a wildcard that of its host. With
 * `heddle up`, the agent has the same owner of that address (process/address/underlay.ts).
 */
import { type Ip, isIp, isLoopback, parseIp } from "../../base/addr/index.ts";
import { splitHostPort } from "../../control/index.ts";
import { ownAddressRows } from "../process/address/own-address-row.ts";
import type { NodeUnderlay } from "../process/address/underlay.ts";
import { isWildcard } from "../process/host-port.ts";
import type { ServerOptions } from "../process/options.ts";
import { serverPart } from "./server-part.ts";

type Listening = Pick<ServerOptions, "grpc" | "http" | "grpcAdvertise" | "advertise" | "publicIp">;

export class ServerAddress {
  readonly #options: Listening;
  /** Undefined for a server without an agent that listens only on loopback. */
  readonly #host: NodeUnderlay | undefined;

  constructor(options: Listening, host: NodeUnderlay | undefined) {
    this.#options = options;
    this.#host = host;
  }

  /** While the host lacks it, this is the last address, or loopback if there was none. */
  get ip(): Ip {
    return this.#configured() ?? this.#host?.addresses[0] ?? (this.#options.grpc ?? this.#options.http).ip;
  }

  /** The address in the service `consul`. A server that listens only on loopback has that of its agent. */
  get advertised(): Ip {
    return isLoopback(this.ip) ? (this.#host?.addresses[0] ?? this.ip) : this.ip;
  }

  /** The host's addresses beside `advertised`, if the server listens on both families. */
  get others(): readonly Ip[] {
    const own = this.#options.grpc?.ip === "::" ? (this.#host?.addresses ?? []) : [];
    return own.filter((ip) => ip !== this.advertised);
  }

  /** The address at which other sites reach the server and its member, if the operator has set one. It follows a change. */
  get publicIp(): Ip | undefined {
    const { publicIp: declared } = this.#options;
    return declared && (this.#host?.publicIp(declared) ?? declared);
  }

  /** Records that the other servers reach this one at a new public address. */
  movePublicly(ip: Ip): void {
    if (this.#options.publicIp) this.#host?.setPublicIp(this.#options.publicIp, ip);
  }

  get isPresent(): boolean {
    return isLoopback(this.ip) ? this.#configured() !== undefined : this.#host?.has(this.ip) === true;
  }

  /** The setting that keeps the server from following its host to another address. */
  get fixedBy(): "grpc" | "advertise" | undefined {
    const { grpc, advertise } = this.#options;
    if (grpc && !isWildcard(grpc)) return "grpc";
    return advertise === undefined ? undefined : "advertise";
  }

  /** The listener may also be called without a change. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    return this.#host?.onChange(listener) ?? (() => undefined);
  }

  /** Tells the owner where the other servers are. */
  leadTo(servers: readonly Ip[]): Promise<void> | undefined {
    return this.#host?.leadTo(servers);
  }

  /** etcd needs an address of this host, so an advertised address outside a NAT does not count. */
  #configured(): Ip | undefined {
    const { grpc, grpcAdvertise } = this.#options;
    if (grpc && !isWildcard(grpc)) return grpc.ip;
    const advertised = grpcAdvertise === undefined ? "" : splitHostPort(grpcAdvertise).host;
    return isIp(advertised) && this.#host?.has(parseIp(advertised)) ? parseIp(advertised) : undefined;
  }
}

export const addressPart = serverPart({
  name: "address",
  async open({ options, log, teardown }) {
    const { underlay, grpc, dataDir, join } = options;
    if (underlay || !grpc || isLoopback(grpc.ip)) return { value: new ServerAddress(options, underlay) };
    const { openHostAddress } = await import("../process/address/host-address.ts");
    const servers = join?.servers ?? [];
    const own = await openHostAddress({ dataDir, role: "server", grpc, servers }, log);
    teardown.add("address", own.close);
    own.underlay.follow();
    const { publicIp: declared } = options;
    return {
      value: new ServerAddress(options, own.underlay),
      start: () => own.underlay.remember(),
      // In `heddle up`, the agent has this row.
      status: () => (declared ? ownAddressRows(declared, own.underlay.publicIp(declared)) : []),
    };
  },
});
