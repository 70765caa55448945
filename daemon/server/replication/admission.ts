/**
 * Admits further servers. The first admission founds this server's member of etcd and moves the store into it. Every
 * check precedes that step, and a probe ends before it. The joining server then adds itself to etcd (enlist.ts).
 */
import { isLoopback, parseIp } from "../../../base/addr/index.ts";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import type { JoiningServer } from "../../../control/index.ts";
import { readMarker } from "../../../store/index.ts";
import type { ServerOptions } from "../../process/options.ts";
import type { ServerStore } from "../server-store.ts";
import { readGreetings } from "./call-back.ts";
import type { Admission } from "./enlist.ts";
import { EtcdMember } from "./member/etcd-member.ts";
import { findEtcd } from "./member/program.ts";
import { storeFile } from "./member-place.ts";
import { locationOf, type Replication } from "./replication.ts";

export class ServerAdmission {
  readonly #options: ServerOptions;
  readonly #replication: Replication;
  readonly #storage: ServerStore;
  #growing: Promise<EtcdMember> | undefined;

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
  async admit({ name, address: text, isProbe }: JoiningServer): Promise<Admission> {
    const file = await this.assertPossible();
    const { datacenter, acl = "off" } = this.#options;
    const own = this.#replication.memberOptions;
    const address = parseIp(text);
    if (isLoopback(address) !== isLoopback(own.address))
      throw refused(
        `${own.address} and ${address} cannot reach each other; give both servers --grpc with an address of their network`,
      );
    if (name === own.name || address === own.address)
      throw new FabricError(
        "ETCD_CHANGE_REFUSED",
        `admit ${name}: ${own.name} at ${own.address} is a server already; give the new one another host name, and choose its address with --advertise`,
      );
    const settings = { datacenter, ...(acl !== "off" && { acl }) };
    const callBack = async () => ({ address: own.address, greetings: await readGreetings(address) });
    if (isProbe && !this.#replication.member)
      return { ...settings, version: (await findEtcd()).version, ...(await callBack()) };
    const member = this.#replication.member ?? (await this.#grow(file).catch(onThisServer));
    const invitation = await member.admit(name, address);
    const { version } = invitation;
    return {
      ...settings,
      version,
      move: readMarker(file)?.move,
      ...(isProbe ? await callBack() : { invitation }),
    };
  }

  #grow(file: string): Promise<EtcdMember> {
    this.#growing ??= this.#foundAndMove(file).finally(() => {
      this.#growing = undefined;
    });
    return this.#growing;
  }

  async #foundAndMove(file: string): Promise<EtcdMember> {
    const member = await EtcdMember.found(this.#replication.memberOptions);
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
