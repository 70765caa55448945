/**
 * This server's member of the etcd that Heddle runs. A server has none until a second one joins, and loads no module of
 * `member/` before that. The member opens before the store, and its etcd keeps running when the server stops.
 */
import { existsSync } from "node:fs";
import type { Ip } from "../../../base/addr/index.ts";
import { every } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { FabricError, faultOf, isFabricError } from "../../../base/errors/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import { wordsOf } from "../../../base/problems/index.ts";
import { splitHostPort } from "../../../control/index.ts";
import type { Store, StoreLocation } from "../../../store/index.ts";
import type { ServerOptions } from "../../process/options.ts";
import type { ServerAddress } from "../server-address.ts";
import { serverName } from "../server-identity.ts";
import type { ServerContext } from "../server-part.ts";
import { joinRecordPath, memberDirectory, readJoinRecord } from "./join-record.ts";
import type { EtcdMember } from "./member/etcd-member.ts";
import type { MemberOptions } from "./member/member-options.ts";
import { memberOf } from "./member-place.ts";
import type { Rendezvous } from "./rendezvous.ts";

const quorumWaitMs = 12_000;
/** Longer than an election, so that `heddle up` is ready only with its server if the other servers run. */
const patienceMs = 2000;
const retryMs = 100;

export class Replication {
  readonly #context: ServerContext;
  readonly #address: ServerAddress;
  readonly #listeners = new Listeners<[member: EtcdMember]>();
  #member: EtcdMember | undefined;
  #rendezvous: Promise<Rendezvous> | undefined;
  #isClosed = false;

  constructor(context: ServerContext, address: ServerAddress) {
    this.#context = context;
    this.#address = address;
  }

  /** Undefined on the only server of a fabric, and with an etcd or Consul of the operator. */
  get member(): EtcdMember | undefined {
    return this.#member;
  }

  /** The member's etcd, with a list of endpoints that follows the cluster. */
  get location(): StoreLocation | undefined {
    return this.#member && locationOf(this.#member);
  }

  get memberOptions(): MemberOptions {
    const { options, clock, log } = this.#context;
    const onStep = (step: string) => log.info({ step }, "changed the etcd of the servers");
    const address = this.#address;
    const currentAddress = () => (address.isPresent ? address.ip : undefined);
    const onOthers = (others: readonly Ip[]) => detach("follow the other servers", address.leadTo(others));
    const place = memberOf({ ...options, address: address.ip });
    return {
      ...place,
      configuredAddress: address.publicIp,
      onPublicAddress: (ip) => address.movePublicly(ip),
      controlPort: options.grpc?.port,
      currentAddress,
      fixedBy: address.fixedBy,
      onOthers,
      clock,
      onStep,
    };
  }

  /** The default ACL policy that this server got when it joined. */
  get aclOfJoin(): ServerOptions["acl"] {
    return this.#member && readJoinRecord(this.#context.options.dataDir).acl;
  }

  /** Calls the listener with this server's member, now or when it gets one. Returns a function that unsubscribes. */
  withMember(listener: (member: EtcdMember) => void): () => void {
    if (this.#member) listener(this.#member);
    return this.#listeners.add(listener);
  }

  /** Returns the name of the server whose member has a public address, and which the store reaches at this `HOST:PORT`. */
  serverAt(hostPort: string): string | undefined {
    const { host } = splitHostPort(hostPort);
    const { publicAddress, whereabouts = [] } = this.#member?.record ?? {};
    if (publicAddress && host === this.#address.ip) return serverName();
    return whereabouts.find((each) => each.publicAddress === host)?.hostName;
  }

  /** Opens the records with the servers' addresses at the first call. @throws STORE_UNAVAILABLE */
  rendezvous(store: Store): Promise<Rendezvous> {
    this.#rendezvous ??= import("./rendezvous.ts")
      .then(({ Rendezvous }) => Rendezvous.open(store, this.#context.clock))
      .catch((error: unknown) => {
        this.#rendezvous = undefined;
        throw error;
      });
    return this.#rendezvous;
  }

  /** Opens the member of an earlier process, or joins. @throws errors of `openMember` */
  async open(): Promise<void> {
    const { dataDir, join } = this.#context.options;
    if (!join && ![memberDirectory(dataDir), joinRecordPath(dataDir)].some((path) => existsSync(path)))
      return;
    const { members = [], whereabouts = [] } = readJoinRecord(dataDir).pending?.invitation ?? {};
    const outside = whereabouts.flatMap((each) =>
      each.publicAddress === each.privateAddress ? [] : each.publicAddress,
    );
    await this.#address.leadTo(members.map(({ address }) => address).filter((ip) => !outside.includes(ip)));
    await this.#waitForAddress();
    this.#member = await (await import("./open-member.ts")).openMember(this.#context, this.memberOptions);
  }

  /** Repeats the opening of the store for a while, because the other servers may be starting too. @throws its errors */
  async withQuorum<T>(open: () => Promise<T>): Promise<T> {
    const member = this.#member;
    if (!member) return open();
    const { clock, onStoreMissing } = this.#context;
    const why = () =>
      wordsOf(member.problems()[0] ?? { summary: "etcd has no quorum", fix: "start the other servers" });
    const refuseIfRemoved = () => {
      if (!member.isRemoved) return;
      onStoreMissing?.(why);
      throw new FabricError("ETCD_MEMBER_STATE", `start the server: ${why().summary}`, { fix: why().fix });
    };
    const watch = every(patienceMs, clock, () => {
      if (!member.lastView?.hasQuorum) onStoreMissing?.(why, member.isShutOut);
    });
    const endMs = clock.monotonicMs() + quorumWaitMs;
    try {
      for (; ; await clock.sleep(retryMs)) {
        refuseIfRemoved();
        try {
          return await open();
        } catch (error) {
          refuseIfRemoved();
          const cause = isFabricError(error, "STORE_MOVED") ? error.cause : undefined;
          const isUnavailable = isFabricError(cause, "STORE_UNAVAILABLE");
          if (isUnavailable && clock.monotonicMs() < endMs) continue;
          onStoreMissing?.(isUnavailable ? why : () => faultOf(error));
          if (!isUnavailable) throw error;
          throw new FabricError("STORE_UNAVAILABLE", `open the store: ${why().summary}`, {
            fix: why().fix,
            cause: error,
          });
        }
      }
    } finally {
      watch.cancel();
    }
  }

  /** Takes the member into which the store has moved. */
  async adopt(member: EtcdMember): Promise<void> {
    if (this.#isClosed) return member.close();
    this.#member = member;
    this.#listeners.notify(member);
  }

  /** Leaves etcd running. */
  async close(): Promise<void> {
    this.#isClosed = true;
    detach(
      "follow the other servers",
      this.#rendezvous?.then(
        (rendezvous) => rendezvous.close(),
        () => undefined,
      ),
    );
    await this.#member?.close();
  }

  /** A member on loopback, or on an address that the host lacks, would be of no use to the others. */
  async #waitForAddress(): Promise<void> {
    const { clock, onStoreMissing } = this.#context;
    const address = this.#address;
    const endMs = clock.monotonicMs() + quorumWaitMs;
    for (; !address.isPresent; await clock.sleep(retryMs)) {
      const { missingAddress } = await import("./member/address-problems.ts");
      const why = wordsOf(missingAddress(address.ip, address.fixedBy));
      onStoreMissing?.(() => why);
      if (clock.monotonicMs() > endMs)
        throw new FabricError("ETCD_CANNOT_LISTEN", `start etcd: ${why.summary}`, { fix: why.fix });
    }
  }
}

export function locationOf(member: EtcdMember): StoreLocation {
  const followSpec = (listener: (spec: string) => void) => {
    listener(member.store.spec);
    return member.onEndpoints(listener);
  };
  return { ...member.store, followSpec, newIdentity: () => member.newIdentity };
}
