/**
 * The nodes that joined as members of a Kubernetes cluster. The cluster decides who may use the name of a member, and its
 * deletion there ends the membership. It has no say over any other node.
 *
 * Always holds: a node becomes a member only under a free name, or with the key of its last certificate. A revocation by an
 * operator lasts until the node is deleted in Kubernetes or joins with a join token.
 */
import { FabricError } from "../../base/errors/index.ts";
import { liveKey, nodeKey } from "../../registry/index.ts";
import { type Ages, parseRecord, putRecord, readKeys, type Store } from "../../store/index.ts";
import type { IssuedRecord } from "./issued.ts";
import { departedPrefix, forgottenPrefix, generationsPrefix, issuedPrefix, membersPrefix } from "./keys.ts";

/** A node as its cluster knows it. */
export interface ClusterNode {
  readonly cluster: string;
  /** Its name in Kubernetes. */
  readonly name: string;
}

/** Stored at `trust/members/<node>`, and in backups. */
export interface MemberRecord extends ClusterNode {
  /** The generation in which it joined; a later one means that it was revoked. */
  readonly generation: number;
  /** Set while the node is being forgotten. */
  readonly isDeleted?: true;
}

export interface Member extends MemberRecord {
  /** Its name in the fabric. */
  readonly node: string;
  readonly modRevision: number;
}

/** The fabric's records of the name that a node asks for. */
export interface NameRecords {
  readonly member: MemberRecord | undefined;
  readonly issued: IssuedRecord | undefined;
  readonly generation: number;
  /** The catalog or the list of relays has the name. */
  readonly isListed: boolean;
  readonly isLive: boolean;
  readonly isEphemeral?: boolean;
}

/**
 * Returns the generation of the certificate for a node that its cluster has confirmed. A member with a new key has lost its
 * disk; it gets the next generation, which revokes the certificates on that disk. Pure.
 * @param key fingerprint of the key in its request
 * @throws CONTROL_TOKEN_REFUSED
 */
export function admitMember(node: string, claim: ClusterNode, key: string, records: NameRecords): number {
  const { member, issued, generation, isListed, isLive } = records;
  const refuse = (why: string, fix?: string) => clusterRefused(node, why, fix);
  if (records.isEphemeral) throw refuse("an ephemeral node has this name; the agent retries automatically");
  if (member?.isDeleted)
    throw refuse("its deleted predecessor is being forgotten; the agent retries automatically");
  if (member && member.generation !== generation)
    throw refuse(
      "it was revoked",
      "delete the node in Kubernetes, or use a token from `heddle token create --node`",
    );
  if (issued?.generation === generation && issued.keys.includes(key)) return generation;
  if (!member && !issued && !isListed) return generation;
  if (member?.cluster !== claim.cluster || member.name !== claim.name)
    throw refuse(
      "the name belongs to another node of the fabric",
      "rename one, or forget the other with `heddle node forget`",
    );
  if (isLive) throw refuse("a live node has this name", "stop it, and wait until its session expires");
  return generation + 1;
}

export function clusterRefused(node: string, why: string, fix?: string): FabricError {
  return new FabricError("CONTROL_TOKEN_REFUSED", `admit node "${node}": ${why}`, { fix, details: { node } });
}

export class ClusterMembers {
  readonly #store: Store;

  constructor(store: Store) {
    this.#store = store;
  }

  async list(cluster: string): Promise<readonly Member[]> {
    const { items } = await this.#store.range(membersPrefix);
    return items
      .map((item) => ({
        ...parseRecord<MemberRecord>(item),
        node: item.key.slice(membersPrefix.length),
        modRevision: item.modRevision,
      }))
      .filter((member) => member.cluster === cluster);
  }

  /**
   * Revokes a member, runs `forget`, and frees its name. Returns false if the node is alive, or has joined again since
   * `list`. After a failure the member is listed with `isDeleted`, and another call completes the removal.
   */
  async remove(member: Member, forget: () => Promise<void>): Promise<boolean> {
    const { node, modRevision, ...record } = member;
    const key = membersPrefix + node;
    const generationKey = generationsPrefix + node;
    const [generation] = await readKeys(this.#store, [generationKey]);
    const revoked = (generation ? parseRecord<number>(generation) : 0) + 1;
    const marked = await this.#store.txn({
      compare: [
        { key, modRevision },
        { key: generationKey, modRevision: generation?.modRevision ?? 0 },
        { key: liveKey(node), exists: false },
      ],
      success: [putRecord(key, { ...record, isDeleted: true }), putRecord(generationKey, revoked)],
    });
    if (!marked.succeeded) return false;
    await forget();
    await this.#store.txn({
      compare: [{ key, modRevision: marked.revision }],
      success: [
        { op: "delete", key },
        { op: "delete", key: issuedPrefix + node },
        putRecord(departedPrefix + node, revoked),
      ],
    });
    return true;
  }

  /**
   * Deletes the revocations that `remove` wrote `keptMs` ago, because a cluster that scales uses new names without end. A
   * revocation stays if the name is in use again, or an operator has revoked it since.
   */
  async dropDeparted(ages: Ages, keptMs: number): Promise<void> {
    for (const { key, value, modRevision } of (await this.#store.range(departedPrefix)).items) {
      if (!ages.hasLasted(modRevision, keptMs)) continue;
      const node = key.slice(departedPrefix.length);
      const absent = (other: string) => ({ key: other, exists: false });
      // That record ends when the wall clock, too, is past the node's last certificate.
      const due = [{ key, modRevision }, absent(forgottenPrefix + node)];
      const unused = [issuedPrefix + node, membersPrefix + node, nodeKey(node)].map(absent);
      const drop = { op: "delete", key } as const;
      const { succeeded } = await this.#store.txn({
        compare: [...due, ...unused, { key: generationsPrefix + node, value }],
        success: [drop, { op: "delete", key: generationsPrefix + node }],
      });
      if (!succeeded) await this.#store.txn({ compare: due, success: [drop] });
    }
  }
}
