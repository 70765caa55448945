/**
 * A node's own certificate. The node gets it with a join token or the token of its pod, keeps it beside the journal, and renews it before it
 * expires. If it has expired or is not valid yet, the node gets a new one by proving that it has the same key.
 * An ephemeral node keeps its token, and joins with it again after the fabric has forgotten the node.
 *
 * Always holds: the private key never leaves the node. The node trusts a server only if its certificate identifies a
 * server of the same fabric and is signed by a trusted authority: first the one named in the token or by its cluster, later the one that
 * admitted the node. Host names and addresses are not checked, so servers may move.
 */

import { type Clock, type Timer, waitAtMost } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { Listeners } from "../../base/listeners/index.ts";
import { createKeyPair, fabricOfAuthorities, skewMs } from "./authority.ts";
import { askForServing, askToEnroll, askToRenew, askToReturn } from "./certificate-calls.ts";
import type { IssuedCertificate } from "./certificate-issuer.ts";
import { CertificateKeeper, isValidAt } from "./certificate-keeper.ts";
import { Enrollment, isPassingRefusal } from "./enrollment.ts";
import {
  arrivalOf,
  type IdentityFiles,
  loadIdentity,
  type NodeCertificate,
  saveDismissal,
  saveIdentity,
} from "./identity-files.ts";
import { IdentitySaver } from "./identity-saver.ts";
import { fingerprintOf, parseToken } from "./join-token.ts";
import { trustLimits } from "./limits.ts";
import {
  authoritiesOf,
  currentKeyPair,
  generationOf,
  isFromRotation,
  lifeOf,
  nodeOf,
  signerOf,
} from "./node-certificate.ts";
import { dismissed } from "./refusals.ts";
import { type ServerTls, serverTls } from "./server-tls.ts";
import type { TrustSummary } from "./trust-summary.ts";

/** The credentials with which a node of a Kubernetes cluster joins. */
export interface ClusterProof {
  readonly cluster: string;
  /** The ServiceAccount token of the agent's pod. */
  readonly token: string;
  /** PEM of the fabric's authorities, according to the cluster. */
  readonly authority: string;
}

export interface AgentTrustOptions {
  readonly node: string;
  /** Directory of the certificate; created if missing. */
  readonly directory: IdentityFiles;
  /** Join token from `heddle token create`; needed once. */
  readonly token?: string;
  /** Used by `joinCluster`, and for the first certificate if there is no join token. */
  readonly clusterProof?: () => Promise<ClusterProof>;
  /** Servers in order of preference, without sockets of this host. Read for each request, so it may be a getter. */
  readonly servers: readonly string[];
  readonly clock: Clock;
  /** Uniform in [0, 1): spreads renewals. */
  readonly random?: () => number;
  readonly log?: (event: AgentTrustEvent) => void;
}

type Certified = "enrolled" | "renewed" | "returned";

export type AgentTrustEvent =
  | { readonly kind: "certified"; readonly how: Certified; readonly untilMs: number }
  | { readonly kind: "renewal failed" | "token refused"; readonly error: unknown };

/** Fraction of its lifetime after which a certificate is renewed. */
const renewAfter = 2 / 3;
/** Period over which nodes spread their renewals when the authority changes, so that servers do not sign for all at once. */
const renewSpreadMs = 10_000;

export class AgentTrust {
  readonly #options: AgentTrustOptions;
  readonly #enrollment: Enrollment;
  #current: NodeCertificate | undefined;
  #obtaining: Promise<NodeCertificate> | undefined;
  readonly #keeper: CertificateKeeper;
  readonly #saver: IdentitySaver;
  #isRenewing = false;
  /** Authorities announced during the current renewal, whose result may be older than they are. */
  #announced: TrustSummary | undefined;
  /** The last certificate whose arrival was compared with its date. */
  #compared: NodeCertificate | undefined;
  #fabric: string | undefined;
  #tokenRefused = false;
  #closed = false;
  readonly #listeners = new Listeners();
  /** Delays a renewal after a change of the authorities. */
  #timer: Timer | undefined;

  /** Reads the certificate of an earlier run. @throws CONTROL_TOKEN_INVALID, CONTROL_IDENTITY_REFUSED */
  static async open(options: AgentTrustOptions): Promise<AgentTrust> {
    if (options.token !== undefined) parseToken(options.token);
    const current = await loadIdentity(options.directory);
    const identity = current && nodeOf(current);
    if (identity && identity.name !== options.node) throw otherName(identity.name, options);
    const trust = new AgentTrust(options, current);
    if (current && isFromRotation(current)) trust.#renewSoon();
    return trust;
  }

  private constructor(options: AgentTrustOptions, current: NodeCertificate | undefined) {
    this.#options = options;
    this.#enrollment = new Enrollment(options.node);
    this.#current = current;
    this.#fabric = current && nodeOf(current)?.fabric;
    this.#saver = new IdentitySaver(options.directory, "identity", options.clock, current);
    this.#keeper = new CertificateKeeper({
      title: "the node's certificate",
      clock: options.clock,
      renewAfter,
      life: () => (this.#inUse && !this.#inUse.dismissal ? lifeOf(this.#inUse) : undefined),
      renew: () => this.#replace(),
    });
  }

  /**
   * Returns credentials for a connection to the server; enrolls the node first if necessary.
   * @throws CONTROL_NO_IDENTITY, the server's refusal
   */
  async credentials(server: string): Promise<ServerTls> {
    const current = this.#isValid() && this.#newToken() === undefined ? this.#current : undefined;
    const { authority, key, chain } = current ?? (await this.#obtainOnce(server));
    return serverTls(authority, { key, chain });
  }

  /**
   * Applies the servers' current authorities. If they differ from those that the node knows, or another one signs, the
   * node renews its certificate after a random delay.
   */
  applySummary({ signs, believed }: TrustSummary): void {
    if (this.#isRenewing) {
      this.#announced = { signs, believed };
      return;
    }
    const current = this.#current;
    if (!current) return;
    const known = authoritiesOf(current).map(fingerprintOf);
    const isSame = known.length === believed.length && believed.every((one) => known.includes(one));
    if (!isSame || signerOf(current) !== signs) this.#renewSoon();
  }

  /**
   * Notes that the clocks of node and server now differ by less than `withinMs`. A certificate that arrived while they
   * differed by more is replaced, because `heddle doctor` concludes from it that this clock is wrong.
   */
  async clocksAgree(withinMs: number): Promise<void> {
    const current = this.#current;
    if (!current || current === this.#compared || this.#saver.isBehind) return;
    this.#compared = current;
    const issuedMs = lifeOf(current).fromMs + skewMs;
    const arrivedMs = (await arrivalOf(this.#options.directory)) ?? issuedMs;
    if (current === this.#current && Math.abs(arrivedMs - issuedMs) > withinMs) this.#renewSoon();
  }

  /** Notifies the listener when another authority has signed the node's certificate. */
  onAuthority(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }

  /**
   * Returns an HTTPS certificate for this node from the first server that responds.
   * @throws CONTROL_NO_IDENTITY, the last failure
   */
  async issueServing(request: string): Promise<IssuedCertificate> {
    const { node, servers } = this.#options;
    const current = this.#isValid() ? this.#current : undefined;
    if (!current) throw noIdentity(node);
    let failure: unknown;
    for (const server of servers) {
      try {
        return await askForServing(server, serverTls(current.authority, current), { node, request });
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }

  /**
   * Gets a certificate as a member of the node's cluster. A node that has one shows its key, and stays in its fabric.
   * @throws CONTROL_NO_IDENTITY, CONTROL_IDENTITY_REFUSED, the errors of `clusterProof`, the server's refusal
   */
  async joinCluster(server: string): Promise<NodeCertificate> {
    const { node, clusterProof, directory } = this.#options;
    if (!clusterProof) throw noIdentity(node);
    const { cluster, token: secret, authority } = await clusterProof();
    const current = this.#current;
    if (current && fabricOfAuthorities(authority) !== nodeOf(current)?.fabric)
      throw otherFabric(cluster, directory);
    const { key, request } = current ? currentKeyPair(current) : await createKeyPair();
    const reply = await askToEnroll(server, serverTls(authority), { node, cluster, secret, request });
    return this.#keep({ ...current, ...reply, key, cluster }, "enrolled");
  }

  /**
   * Lets an ephemeral node join again after a server has rejected its certificate. Returns true if the fabric had forgotten it.
   * @throws CONTROL_RETURN_REFUSED, the errors of a join
   */
  async rejoin(server: string): Promise<boolean> {
    const before = this.#current;
    if (before?.ephemeralToken === undefined || before.dismissal) return false;
    return generationOf(await this.#enroll(server, before.ephemeralToken)) !== generationOf(before);
  }

  get isEphemeral(): boolean {
    return this.#current?.ephemeralToken !== undefined;
  }

  /** The cluster of which the node is a member. */
  get cluster(): string | undefined {
    return this.#current?.cluster;
  }

  /** The fabric in the node's certificate; undefined before it has one. */
  get fabric(): string | undefined {
    return this.#fabric;
  }

  /** Expiry of the node's certificate; undefined while it uses none. */
  get untilMs(): number | undefined {
    return this.#inUse && lifeOf(this.#inUse).toMs;
  }

  /** Waits for a renewal in progress, because the servers assume that the node has the certificate that they issued. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#timer?.cancel();
    this.#listeners.clear();
    const closing = this.#keeper.close();
    if (this.#isRenewing) await waitAtMost(this.#options.clock, trustLimits.renewalWaitMs, closing);
    detach("save the node's certificate", this.#saver.close());
  }

  /** A node that has become a server joins through a socket, and neither needs nor can renew its former certificate. */
  get #inUse(): NodeCertificate | undefined {
    return this.#options.servers.length > 0 ? this.#current : undefined;
  }

  #newToken(): string | undefined {
    const { token } = this.#options;
    if (token === undefined || !this.#current) return token;
    return !this.#tokenRefused && parseToken(token).id !== this.#current.tokenId ? token : undefined;
  }

  #isValid(): boolean {
    const current = this.#current;
    return (
      current !== undefined && !current.dismissal && isValidAt(lifeOf(current), this.#options.clock.wallMs())
    );
  }

  #obtainOnce(server: string): Promise<NodeCertificate> {
    this.#obtaining ??= this.#obtain(server).finally(() => (this.#obtaining = undefined));
    return this.#obtaining;
  }

  /** An unused token comes first, because with it an operator asks for a new join. Then the node's certificate is used. */
  async #obtain(server: string): Promise<NodeCertificate> {
    const { node, log } = this.#options;
    const current = this.#current;
    const token = this.#newToken();
    let refusal: unknown;
    if (token !== undefined) {
      try {
        return await this.#enroll(server, token);
      } catch (error) {
        if (!current) throw error;
        refusal = error;
        this.#tokenRefused = !isPassingRefusal(error);
        log?.({ kind: "token refused", error });
      }
    }
    if (!current) return this.joinCluster(server);
    if (this.#isValid()) return current;
    const { dismissal, ephemeralToken } = current;
    if (dismissal) throw refusal ?? dismissed(node, dismissal);
    const returning =
      ephemeralToken === undefined ? this.#readmit(server, current) : this.#enroll(server, ephemeralToken);
    return returning.catch((error: unknown) => {
      // The server may still accept a certificate that is early only by the clock of this host.
      if (!this.#current?.dismissal && lifeOf(current).fromMs > this.#options.clock.wallMs()) return current;
      throw refusal ?? error;
    });
  }

  async #enroll(server: string, token: string): Promise<NodeCertificate> {
    const current = this.#current;
    try {
      return await this.#keep(await this.#enrollment.enroll(server, token, current), "enrolled");
    } catch (error) {
      if (current && isFabricError(error, "CONTROL_RETURN_REFUSED")) {
        const dismissal = error.details["dismissal"] === "revoked" ? "revoked" : "replaced";
        const ended = { ...current, dismissal } as const;
        this.#saver.written(ended);
        // Stored first, so that a restart after the refusal has shown still knows it.
        await saveDismissal(this.#options.directory, ended).finally(() => (this.#current = ended));
      }
      throw error;
    }
  }

  async #readmit(server: string, current: NodeCertificate): Promise<NodeCertificate> {
    const { key, request } = currentKeyPair(current);
    const { node } = this.#options;
    const reply = await askToReturn(server, serverTls(current.authority), { node, request });
    return this.#keep({ ...current, ...reply, key }, "returned");
  }

  #renewSoon(): void {
    if (this.#closed) return;
    const { clock, random = Math.random } = this.#options;
    this.#timer?.cancel();
    this.#timer = clock.setTimer(random() * renewSpreadMs, () =>
      detach("renew the node's certificate", this.#keeper.renew()),
    );
  }

  /** Tries each server in turn. @throws the last failure */
  async #replace(): Promise<void> {
    let failure: unknown = noIdentity(this.#options.node);
    this.#isRenewing = true;
    try {
      for (const server of this.#options.servers) {
        const current = this.#current;
        if (this.#closed || !current || current.dismissal) return;
        try {
          await (this.#isValid() ? this.#renew(server, current) : this.#obtainOnce(server));
          return;
        } catch (error) {
          failure = error;
        }
      }
      throw failure;
    } finally {
      const announced = this.#announced;
      this.#isRenewing = false;
      this.#announced = undefined;
      if (announced) this.applySummary(announced);
    }
  }

  async #renew(server: string, current: NodeCertificate): Promise<void> {
    const { node, log } = this.#options;
    try {
      // The servers remember two keys. One of them must be that on the disk, or the node could not return after a restart.
      const { saved, isBehind } = this.#saver;
      const { key, request } = saved && isBehind ? currentKeyPair(saved) : await createKeyPair();
      const reply = await askToRenew(server, serverTls(current.authority, current), { node, request });
      await this.#keep({ ...current, ...reply, key }, "renewed");
    } catch (error) {
      if (isFromRotation(current) && (await this.#readmit(server, current).catch(() => undefined))) return;
      log?.({ kind: "renewal failed", error });
      throw error;
    }
  }

  async #keep(certificate: NodeCertificate, how: Certified): Promise<NodeCertificate> {
    if (how === "enrolled" && certificate.key !== this.#saver.saved?.key) {
      // Without its file, this identity would be lost at the next start, and the token spent.
      await saveIdentity(this.#options.directory, certificate);
      this.#saver.written(certificate);
    } else await this.#saver.save(certificate);
    const before = this.#current;
    this.#current = certificate;
    this.#fabric = nodeOf(certificate)?.fabric;
    this.#timer?.cancel();
    this.#keeper.look();
    if (before && signerOf(before) !== signerOf(certificate)) this.#listeners.notify();
    this.#options.log?.({ kind: "certified", how, untilMs: lifeOf(certificate).toMs });
    return certificate;
  }
}

function noIdentity(node: string): FabricError {
  return new FabricError(
    "CONTROL_NO_IDENTITY",
    `join node "${node}": the node has no certificate yet; create a token with \`heddle token create\` on a server and pass it with --join-token`,
    { details: { node } },
  );
}

function otherName(certificate: string, { node, directory }: AgentTrustOptions): FabricError {
  return new FabricError(
    "CONTROL_IDENTITY_REFUSED",
    `start node "${node}": the certificate in ${directory} belongs to node "${certificate}"; start with that name, or remove the directory and join with a new token`,
    { details: { node, certificate } },
  );
}

function otherFabric(cluster: string, directory: string): FabricError {
  return new FabricError(
    "CONTROL_IDENTITY_REFUSED",
    `join cluster ${cluster}: it belongs to another fabric than this node`,
    { fix: `restore the servers' store, or remove ${directory} and restart the agent`, details: { cluster } },
  );
}
