/**
 * The servers' shared records in the store: the authority, join tokens, and the generation and last certificate of each
 * node.
 *
 * Always holds: a certificate is recorded in one transaction with its preconditions (the use of a token, the node's
 * generation, the authority that signs). Two nodes therefore cannot share the last use of a token, no certificate from
 * before a revocation stays valid, and a rotation knows every certificate. The first two do not depend on any clock.
 */
import type { Clock } from "../../base/clock/index.ts";
import { liveKey, nodeKey, readRelayList, relayListKey } from "../../registry/index.ts";
import { type Ages, again, parseRecord, putRecord, readKeys, retry, type Store } from "../../store/index.ts";
import type { Join } from "./admission.ts";
import { createKeyPair, requestedKey } from "./authority.ts";
import { type AuthorityState, bridgesOf, trustedAuthorities } from "./authority-state.ts";
import { AuthorityStore, type StoredAuthority } from "./authority-store.ts";
import { admitMember, ClusterMembers, type ClusterNode, type MemberRecord } from "./cluster-members.ts";
import { contention } from "./contention.ts";
import { EphemeralNodes, type Evict } from "./ephemeral-nodes.ts";
import { checkReturn, type IssuedRecord } from "./issued.ts";
import { boundTo, fingerprintOf } from "./join-token.ts";
import { JoinTokens, type TokenRecord, type TokenSpec } from "./join-tokens.ts";
import {
  authorityKey,
  ephemeralNodesPrefix,
  forgottenPrefix,
  generationsPrefix,
  issuedPrefix,
  membersPrefix,
} from "./keys.ts";
import { type TrustLimits, trustLimits } from "./limits.ts";
import { linkOfHolder } from "./link-holder.ts";
import { assertCanonical } from "./node-name.ts";
import type { Preconditions } from "./plan-join.ts";
import { returnRefused, revoked } from "./refusals.ts";
import { type ServerTls, serverTls } from "./server-tls.ts";
import type { ServingNames } from "./serving-names.ts";
import { TokenUses } from "./token-uses.ts";

export interface IssuedCertificate {
  /** PEM of the certificate, followed by bridge certificates to earlier authorities. */
  readonly chain: string;
  /** PEM of all trusted authorities. */
  readonly authority: string;
}

export interface CertificateIssuerOptions {
  readonly store: Store;
  readonly clock: Clock;
  readonly limits?: Partial<TrustLimits>;
  /** Needed wherever ephemeral nodes are in a catalog. */
  readonly evict?: Evict;
}

const loadEndings = () => import("./end-certificates.ts");

export class CertificateIssuer {
  readonly authorities: AuthorityStore;
  readonly tokens: JoinTokens;
  readonly ephemeral: EphemeralNodes;
  readonly #uses: TokenUses;
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #limits: TrustLimits;

  constructor({ store, clock, limits, evict }: CertificateIssuerOptions) {
    this.#store = store;
    this.#clock = clock;
    this.#limits = { ...trustLimits, ...limits };
    this.authorities = new AuthorityStore(store, clock, this.#limits);
    this.tokens = new JoinTokens(store, clock, this.#limits);
    this.ephemeral = new EphemeralNodes(store, evict);
    this.#uses = new TokenUses(store);
  }

  /**
   * Creates a join token. Its text is shown once and never stored.
   * @throws CONTROL_TOKEN_INVALID, CONTROL_LIMIT, CONTROL_AUTHORITY_LOST
   */
  async createToken(spec: TokenSpec): Promise<{ readonly text: string; readonly record: TokenRecord }> {
    const state = await this.authorities.state();
    return this.tokens.create(spec, fingerprintOf(state.certificate));
  }

  /**
   * Issues a certificate in exchange for a join token.
   * @throws CONTROL_TOKEN_REFUSED, CONTROL_NODE_NAME_TAKEN, CONTROL_RETURN_REFUSED, CONTROL_REQUEST_INVALID
   */
  async enroll(join: Join): Promise<IssuedCertificate> {
    const { node, request } = join;
    assertCanonical(node);
    const shown = await requestedKey(request);
    const context = { store: this.#store, clock: this.#clock, limits: this.#limits, nodes: this.ephemeral };
    const { planJoin } = await import("./plan-join.ts");
    return this.#issue(node, request, `admit node "${node}"`, () => planJoin(context, join, shown));
  }

  /**
   * Issues a certificate to a node that its Kubernetes cluster has confirmed, and records it as a member.
   * @throws CONTROL_TOKEN_REFUSED, CONTROL_REQUEST_INVALID
   */
  async enrollMember(join: {
    readonly claim: ClusterNode;
    readonly node: string;
    readonly request: string;
    readonly isInCatalog: boolean;
  }): Promise<IssuedCertificate> {
    const { claim, node, request, isInCatalog } = join;
    assertCanonical(node);
    const shown = await requestedKey(request);
    const compared = [
      membersPrefix + node,
      issuedPrefix + node,
      generationsPrefix + node,
      ephemeralNodesPrefix + node,
    ];
    return this.#issue(node, request, `admit node "${node}"`, async () => {
      const keys = [...compared, nodeKey(node), liveKey(node), relayListKey, forgottenPrefix + node];
      const items = await readKeys(this.#store, keys);
      const [member, issued, generationItem, mark, known, live, relays, forgotten] = items;
      const before = generationItem ? parseRecord<number>(generationItem) : 0;
      const admitted = admitMember(node, claim, shown, {
        member: member && parseRecord<MemberRecord>(member),
        issued: issued && parseRecord<IssuedRecord>(issued),
        generation: before,
        isListed: isInCatalog || known !== undefined || (readRelayList(relays)?.includes(node) ?? false),
        isLive: live !== undefined,
        isEphemeral: mark !== undefined,
      });
      const followsTenant = !issued && forgotten && parseRecord<IssuedRecord>(forgotten).tenant !== undefined;
      const generation = admitted + (followsTenant ? 1 : 0);
      return {
        generation,
        keys: [shown],
        compare: compared.map((key, index) => ({ key, modRevision: items[index]?.modRevision ?? 0 })),
        writes: [
          putRecord(membersPrefix + node, { ...claim, generation } satisfies MemberRecord),
          ...(generation === before ? [] : [putRecord(generationsPrefix + node, generation)]),
        ],
      };
    });
  }

  /**
   * Renews the certificate of a node that presented a valid one, with the key `by` and this tenant.
   * @throws CONTROL_IDENTITY_REFUSED, CONTROL_REQUEST_INVALID
   */
  async renew(
    node: string,
    generation: number,
    request: string,
    by: string,
    tenant?: string,
  ): Promise<IssuedCertificate> {
    const shown = await requestedKey(request);
    const key = generationsPrefix + node;
    return this.#issue(node, request, `renew the certificate of node "${node}"`, async () => {
      const [item] = await readKeys(this.#store, [key]);
      if (generation !== (item ? parseRecord<number>(item) : 0)) throw revoked(node);
      const compare = [{ key, modRevision: item?.modRevision ?? 0 }];
      const keys = [...new Set([shown, by])].map((each) => boundTo(tenant, each));
      return { generation, keys, compare, writes: [], tenant };
    });
  }

  /**
   * Issues a certificate to a node whose last one has expired or was lost, for the same key, until `dropEnded` forgets it.
   * @throws CONTROL_IDENTITY_REFUSED, CONTROL_REQUEST_INVALID
   */
  async readmit(node: string, request: string): Promise<IssuedCertificate> {
    const shown = await requestedKey(request);
    const key = generationsPrefix + node;
    return this.#issue(node, request, `readmit node "${node}"`, async () => {
      const [item, last] = await readKeys(this.#store, [key, issuedPrefix + node]);
      const generation = item ? parseRecord<number>(item) : 0;
      const record = last && parseRecord<IssuedRecord>(last);
      const refusal = checkReturn(record, generation, shown);
      if (refusal) throw returnRefused(node, refusal);
      const compare = [
        { key, modRevision: item?.modRevision ?? 0 },
        { key: issuedPrefix + node, modRevision: last?.modRevision ?? 0 },
      ];
      return { generation, keys: record?.keys ?? [shown], compare, writes: [], tenant: record?.tenant };
    });
  }

  /** Issues a certificate for an HTTPS listener. @throws CONTROL_REQUEST_INVALID, CONTROL_AUTHORITY_LOST */
  async issueServing(names: ServingNames, request: string): Promise<IssuedCertificate> {
    const { authority, state } = await this.authorities.now();
    const nowMs = this.#clock.wallMs();
    const leaf = await authority.issueServing(request, names, this.#limits.servingCertificateMs, nowMs);
    return withTrust(leaf, state, nowMs);
  }

  /** Issues a certificate for the node of this server's own process, without a record. @throws CONTROL_AUTHORITY_LOST */
  async issueUnrecorded(node: string, request: string): Promise<IssuedCertificate> {
    const [item] = await readKeys(this.#store, [generationsPrefix + node]);
    const generation = item ? parseRecord<number>(item) : 0;
    return this.#sign(await this.authorities.now(), node, generation, request, this.#clock.wallMs());
  }

  /** Issues a certificate for a server of the fabric. @throws CONTROL_AUTHORITY_LOST */
  async issueServer(
    name: string,
    request: string,
    lifeMs: number,
  ): Promise<IssuedCertificate & { readonly state: AuthorityState }> {
    const { authority, state } = await this.authorities.now();
    const nowMs = this.#clock.wallMs();
    const identity = { kind: "server", fabric: state.fabric, name } as const;
    const leaf = await authority.issue(request, identity, lifeMs, nowMs);
    return { ...withTrust(leaf, state, nowMs), state };
  }

  /**
   * Returns credentials with which this server calls others under a name that no node can have. They stay in memory, so
   * the certificate is not recorded.
   * @throws CONTROL_AUTHORITY_LOST, STORE_UNAVAILABLE
   */
  async credentialsOfServer(caller: string): Promise<ServerTls> {
    const { key, request } = await createKeyPair();
    const now = await this.authorities.now();
    const { chain, authority } = await this.#sign(now, caller, 0, request, this.#clock.wallMs());
    return serverTls(authority, { key, chain });
  }

  /** Revokes all certificates of the node, including those that earlier releases issued in another case, and the tokens for its name. */
  async revoke(node: string): Promise<void> {
    return (await loadEndings()).revoke(this, this.#store, node);
  }

  /** Returns the tenants' nodes whose last certificate is not revoked, including forgotten ones. */
  async nodesOfTenants(): Promise<readonly { readonly node: string; readonly tenant: string }[]> {
    return (await loadEndings()).nodesOfTenants(this.#store);
  }

  /** Whether a certificate of the node is on record. */
  async hasIssued(node: string): Promise<boolean> {
    const items = await readKeys(this.#store, [issuedPrefix + node, forgottenPrefix + node]);
    return items.some((item) => item !== undefined);
  }

  /** Returns the end of the node's last certificate; undefined if none is on record. */
  async validUntilMs(node: string): Promise<number | undefined> {
    const [item] = await readKeys(this.#store, [issuedPrefix + node]);
    return item && parseRecord<IssuedRecord>(item).untilMs;
  }

  /** Forgets the node's key, so that the node needs a join token once its certificate has expired. That can still be revoked. */
  async forget(node: string): Promise<void> {
    if (await this.ephemeral.markLeft(node)) return;
    const [item] = await readKeys(this.#store, [issuedPrefix + node]);
    if (!item) return;
    await this.#store.txn({
      success: [
        { op: "delete", key: item.key },
        { op: "put", key: forgottenPrefix + node, value: item.value },
      ],
    });
  }

  /** Voids the certificate of a forgotten node. A member of a cluster is left out, because its cluster decides whether it returns. */
  async endForgotten(node: string): Promise<void> {
    return (await loadEndings()).endForgotten(this.#store, node);
  }

  /** Deletes the records of nodes that have not returned within `returnWithinMs`, by the wall clock and by `ages`. */
  async dropEnded(ages: Ages): Promise<void> {
    const { nodeCertificateMs, returnWithinMs } = this.#limits;
    const nowMs = this.#clock.wallMs();
    const ranges = await Promise.all([issuedPrefix, forgottenPrefix].map((each) => this.#store.range(each)));
    for (const item of ranges.flatMap(({ items }) => items)) {
      const { key, modRevision } = item;
      if (!ages.hasLasted(modRevision, nodeCertificateMs + returnWithinMs)) continue;
      if (parseRecord<IssuedRecord>(item).untilMs + returnWithinMs > nowMs) continue;
      await this.#store.txn({ compare: [{ key, modRevision }], success: [{ op: "delete", key }] });
    }
    await new ClusterMembers(this.#store).dropDeparted(ages, nodeCertificateMs + returnWithinMs);
  }

  #issue(
    node: string,
    request: string,
    action: string,
    decide: () => Promise<Preconditions | typeof again>,
  ): Promise<IssuedCertificate> {
    return retry(contention(action), async () => {
      const [now, decided] = await Promise.all([this.authorities.now(), decide()]);
      if (decided === again) return again;
      const { generation, keys, tokenId, token, tenant } = decided;
      const nowMs = this.#clock.wallMs();
      const { nodeCertificateMs } = this.#limits;
      const record: IssuedRecord = {
        generation,
        keys,
        untilMs: nowMs + nodeCertificateMs,
        by: fingerprintOf(now.state.certificate),
        believes: trustedAuthorities(now.state).map(fingerprintOf),
        ...(tokenId !== undefined && { tokenId }),
        ...(tenant !== undefined && { tenant }),
      };
      const compare = [...decided.compare, { key: authorityKey, modRevision: now.modRevision }];
      const writes = [...decided.writes, putRecord(issuedPrefix + node, record)];
      const succeeded = token
        ? await this.#uses.spend({ node, token, compare, writes })
        : (await this.#store.txn({ compare, success: writes })).succeeded;
      return succeeded ? this.#sign(now, node, generation, request, nowMs, tenant) : again;
    });
  }

  async #sign(
    { authority, state }: StoredAuthority,
    name: string,
    generation: number,
    request: string,
    nowMs: number,
    tenant?: string,
  ): Promise<IssuedCertificate> {
    const kind = linkOfHolder(name) === undefined ? "node" : "link";
    const identity = { kind, fabric: state.fabric, name, generation, ...(tenant && { tenant }) } as const;
    const leaf = await authority.issue(request, identity, this.#limits.nodeCertificateMs, nowMs);
    return withTrust(leaf, state, nowMs);
  }
}

function withTrust(leaf: string, state: AuthorityState, nowMs: number): IssuedCertificate {
  return {
    chain: [leaf, ...bridgesOf(state, nowMs)].join("\n"),
    authority: trustedAuthorities(state).join("\n"),
  };
}
