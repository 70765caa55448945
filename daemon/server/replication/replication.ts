/**
 * This server's member of the etcd that Heddle runs. A server has none until a second one joins, and loads no module of
 * `etcd/` before that. The member opens before the store, and its etcd keeps running when the server stops.
 */
import { existsSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { type Ip, parseIp } from "../../../base/addr/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import type { EtcdMember, MemberOptions } from "../../../etcd/index.ts";
import type { StoreLocation } from "../../../store/index.ts";
import type { ServerOptions } from "../../process/options.ts";
import { serverIdentity } from "../server-identity.ts";
import type { ServerContext } from "../server-part.ts";

export const loadEtcd = () => import("../../../etcd/index.ts");

/** The folder of a server's member. It exists only on a server that has one. */
export function memberDirectory(dataDir: string): string {
  return join(dataDir, "etcd");
}

export class Replication {
  readonly #context: ServerContext;
  readonly #listeners = new Listeners<[member: EtcdMember]>();
  #member: EtcdMember | undefined;

  constructor(context: ServerContext) {
    this.#context = context;
  }

  /** Undefined on the only server of a fabric, and with an etcd or Consul of the operator. */
  get member(): EtcdMember | undefined {
    return this.#member;
  }

  /** The member's etcd, with a list of endpoints that follows the cluster. */
  get location(): StoreLocation | undefined {
    const member = this.#member;
    if (!member) return undefined;
    const followSpec = (listener: (spec: string) => void) => {
      listener(member.store.spec);
      return member.onEndpoints(listener);
    };
    return { ...member.store, followSpec };
  }

  get memberOptions(): MemberOptions {
    const { options, clock, log } = this.#context;
    return {
      directory: memberDirectory(options.dataDir),
      name: options.node?.toLowerCase() ?? serverIdentity(options).name,
      address: memberAddress(options),
      clock,
      onStep: (step) => log.info({ step }, "changed the etcd of the servers"),
    };
  }

  /** Calls the listener when this server gets a member while it runs. Returns a function that unsubscribes. */
  onMember(listener: (member: EtcdMember) => void): () => void {
    return this.#listeners.add(listener);
  }

  /** Opens the member of an earlier process, if there is one. @throws ETCD_MEMBER_STATE */
  async open(): Promise<void> {
    const { dataDir, store } = this.#context.options;
    if (!store.startsWith("sqlite:") || !existsSync(memberDirectory(dataDir))) return;
    const { EtcdMember, etcdPhase } = await loadEtcd();
    if (etcdPhase(memberDirectory(dataDir))) this.adopt(await EtcdMember.open(this.memberOptions));
  }

  adopt(member: EtcdMember): void {
    this.#member = member;
    this.#listeners.notify(member);
  }

  /** Leaves etcd running. */
  async close(): Promise<void> {
    await this.#member?.close();
  }
}

/** etcd needs an address of this host, so an advertised address outside a NAT does not count. */
function memberAddress(options: ServerOptions): Ip {
  const { grpc, grpcAdvertise, advertise } = options;
  if (grpc && grpc.ip !== "0.0.0.0" && grpc.ip !== "::") return grpc.ip;
  const links = networkInterfaces();
  const own = Object.values(links).flatMap((addresses = []) => addresses.map(({ address }) => address));
  const chosen = [grpcAdvertise?.replace(/^\[|\]?:\d+$/g, ""), advertise].find((each) =>
    own.includes(each ?? ""),
  );
  return chosen === undefined ? serverIdentity(options).address : parseIp(chosen);
}
