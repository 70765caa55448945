/**
 * Admits further servers. The first admission founds this server's member of etcd and moves the store into it. Every
 * check precedes that step, and a probe ends before it. The joining server then adds itself to etcd (enlist.ts).
 *
 * If a public address is involved, every server calls the joining one back (rendezvous.ts), and the reply lists them all.
 */
import { type Ip, isLoopback, isPublicIp, parseIp } from "../../../base/addr/index.ts";
import type { Timer } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import { type JoiningServer, sourceOf } from "../../../control/index.ts";
import { readMarker } from "../../../store/index.ts";
import type { ServerOptions } from "../../process/options.ts";
import type { ServerStore } from "../server-store.ts";
import { type Greeter, greet, readGreetings, visit } from "./call-back.ts";
import type { Admission } from "./enlist.ts";
import { rendezvousLimits } from "./limits.ts";
import { EtcdMember } from "./member/etcd-member.ts";
import { findEtcd } from "./member/program.ts";
import { hostHas } from "./member/whereabouts.ts";
import { storeFile } from "./member-place.ts";
import { counterpartsOf } from "./reach-verdict.ts";
import { locationOf, type Replication } from "./replication.ts";

type Start = Parameters<typeof EtcdMember.found>[1];

/** Covers this server's call back, and the joining server's call after it. */
const greeterMs = 3 * rendezvousLimits.visitsMs;

export class ServerAdmission {
  readonly #options: ServerOptions;
  readonly #replication: Replication;
  readonly #storage: ServerStore;
  #growing: Promise<EtcdMember> | undefined;
  /** Stands in for etcd while the first joining server tests the ports. */
  #greeter: { readonly opening: Promise<Greeter>; readonly timer: Timer } | undefined;

  constructor(options: ServerOptions, replication: Replication, storage: ServerStore) {
    this.#options = options;
    this.#replication = replication;
    this.#storage = storage;
  }

  /** Returns the file of the embedded store. @throws DAEMON_CANNOT_GROW, ETCD_PROGRAM_UNFIT */
  async assertPossible(): Promise<string> {
    const { store, insecure } = this.#options;
    const file = storeFile(store);
    if (store === "memory") throw refused("the store is in memory; start the first server without --store");
    if (file === undefined)
      throw refused(
        `the store is your own ${store.startsWith("etcd:") ? "etcd" : "Consul"}; start further servers with the same --store, and without a token`,
      );
    if (insecure)
      throw refused("the first one runs with --insecure, but servers join only over TLS; remove that option");
    if (!this.#replication.member) await findEtcd().catch(onThisServer);
    return file;
  }

  /** @throws DAEMON_CANNOT_GROW, ETCD_CHANGE_REFUSED, and errors of `EtcdMember.found` and `ServerStore.moveTo` */
  async admit(joining: JoiningServer): Promise<Admission> {
    const { name, isProbe, greeting } = joining;
    const file = await this.assertPossible();
    const { datacenter, acl = "off" } = this.#options;
    const own = this.#replication.memberOptions;
    const privateAddress = parseIp(joining.address);
    const rendezvous = await this.#replication.rendezvous(this.#storage.store);
    const publicAddress = joining.publicAddress === "" ? undefined : parseIp(joining.publicAddress);
    const guest = { name, privateAddress, publicAddress };
    const address = publicAddress ?? privateAddress;
    // Servers of a private network stay there, also if the first one has a public address for WireGuard.
    const isOutside = publicAddress !== undefined || isPublicIp(address);
    const { record } = this.#replication.member ?? {};
    const ownPublic = record ? record.publicAddress : isOutside ? own.configuredAddress : undefined;
    const ownAddress = ownPublic ?? own.address;
    if (isLoopback(address) !== isLoopback(own.address))
      throw refused(
        `${own.address} and ${address} cannot reach each other; give both servers --grpc with an address of their network`,
      );
    const source = sourceOf(joining.source);
    const isElsewhere = name !== own.name && source !== undefined && source !== address && isPublicIp(source);
    const fix = isElsewhere
      ? `the new one is at another site, so set --public-address ${source}`
      : "give the new one another host name, and choose its address with --advertise";
    if (name === own.name || address === ownAddress)
      throw new FabricError(
        "ETCD_CHANGE_REFUSED",
        `admit ${name}: ${own.name} at ${ownAddress} is a server already; ${fix}`,
      );
    const settings = { datacenter, ...(acl !== "off" && { acl }) };
    const callBack = async () => ({ address: own.address, source, greetings: await readGreetings(address) });
    if (isProbe && !this.#replication.member) {
      const { version } = await findEtcd();
      if (!publicAddress && !ownPublic) return { ...settings, version, ...(await callBack()) };
      await rendezvous.admit(guest, rendezvousLimits.probingGuestMs);
      await this.#greet([own.address, ...(ownPublic && hostHas(ownPublic) ? [ownPublic] : [])]);
      const inbound = await visit(guest, { id: greeting }, own.clock);
      const self = { name: own.name, privateAddress: own.address, publicAddress: ownPublic };
      return { ...settings, version, source, servers: [{ ...self, address: ownAddress, inbound }] };
    }
    const start = { publicAddress: ownPublic, whereabouts: rendezvous.whereabouts };
    const member = this.#replication.member ?? (await this.#grow(file, start).catch(onThisServer));
    const invitation = await member.admit(name, address);
    const reply = { ...settings, version: invitation.version, move: readMarker(file)?.move };
    const whereabouts = [
      member.whereabouts,
      ...rendezvous.whereabouts.filter((each) => each.name !== member.record.name),
    ];
    const servers = counterpartsOf(invitation.members, whereabouts, name);
    const hasPublic = ownPublic !== undefined || servers.some((each) => each.address === each.publicAddress);
    if (!isProbe) {
      if (hasPublic || publicAddress) await rendezvous.admit(guest, rendezvousLimits.invitedGuestMs);
      return { ...reply, invitation: { ...invitation, whereabouts, publicAddress } };
    }
    if (!hasPublic && !publicAddress) return { ...reply, ...(await callBack()) };
    const known = servers
      .map((each) => each.name)
      .filter((other) => whereabouts.some((each) => each.name === other));
    const visits = await rendezvous.try(guest, { id: greeting }, known);
    return {
      ...reply,
      source,
      servers: servers.map((each) => ({ ...each, inbound: visits.get(each.name) })),
    };
  }

  async #greet(addresses: readonly Ip[]): Promise<void> {
    if (this.#growing) return;
    this.#greeter?.timer.cancel();
    const opening = this.#greeter?.opening ?? greet(addresses);
    const timer = this.#replication.memberOptions.clock.setTimer(greeterMs, () =>
      detach("stop greeting a joining server", this.close()),
    );
    this.#greeter = { opening, timer };
    await opening;
  }

  /** Frees the ports of etcd. */
  async close(): Promise<void> {
    const greeter = this.#greeter;
    this.#greeter = undefined;
    greeter?.timer.cancel();
    (await greeter?.opening)?.close();
  }

  #grow(file: string, start: Start): Promise<EtcdMember> {
    this.#growing ??= this.#foundAndMove(file, start).finally(() => {
      this.#growing = undefined;
    });
    return this.#growing;
  }

  async #foundAndMove(file: string, start: Start): Promise<EtcdMember> {
    await this.close();
    const member = await EtcdMember.found(this.#replication.memberOptions, start);
    try {
      await this.#storage.moveTo(locationOf(member));
    } catch (error) {
      // Without the marker, etcd has only a copy, which the next attempt replaces.
      await (readMarker(file) ? member.close() : member.stop());
      throw error;
    }
    await this.#replication.adopt(member);
    return member;
  }
}

function refused(why: string): FabricError {
  return new FabricError("DAEMON_CANNOT_GROW", `admit a server: ${why}`);
}

/** The operator reads the error on the joining machine, and must know where to act. */
function onThisServer(cause: unknown): never {
  if (!isFabricError(cause)) throw cause;
  throw new FabricError(cause.code, `on the admitting server: ${cause.message}`, { cause });
}
