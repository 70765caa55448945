/**
 * The control service over TLS: the authority from the store, its listener, the service for join tokens, and
 * revocations that close connections immediately.
 */

import { create } from "@bufbuild/protobuf";
import type { Ip } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { type NodeRecord, type RegistryReads, readEncryption } from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";
import { enrollmentService, renewalService } from "../../control-service.ts";
import { splitHostPort } from "../../grpc/address.ts";
import type { GrpcServer } from "../../grpc/grpc-server.ts";
import { unary } from "../../grpc/unary.ts";
import {
  AdmitServerReplySchema,
  type AdmitServerRequest,
  AuthoritiesReplySchema,
  type AuthoritiesRequest,
  CertificateReplySchema,
  type EnrollRequest,
  ObserveReplySchema,
  type ObserveRequest,
  type RenewRequest,
} from "../../proto/gen/fabric_pb.ts";
import { trustedAuthorities } from "../../trust/authority-state.ts";
import type { CertificateIssuer } from "../../trust/certificate-issuer.ts";
import { clusterRefused } from "../../trust/cluster-members.ts";
import { isEphemeral } from "../../trust/ephemeral-nodes.ts";
import { assertOwnName } from "../../trust/node-name.ts";
import { sourceOf } from "../../trust/observed-source.ts";
import { Revocations } from "../../trust/revocations.ts";
import type { JoiningServer } from "../../trust/server-admission.ts";
import { checkServerToken, spendServerToken } from "../../trust/server-tokens.ts";
import { namesOfNode } from "../../trust/serving-names.ts";
import { successionsSince } from "../../trust/succession.ts";
import {
  type Admission,
  type ConnectionSink,
  TlsListener,
  type TlsListenerOptions,
  tlsListenerLimits,
} from "../../trust/tls-listener.ts";
import { readNodeName } from "../session/read-hello.ts";

/** Connections beside those of agents, for links and enrollments. */
const spareConnections = 500;

/** Verifies the ServiceAccount tokens of one Kubernetes cluster. */
export interface ClusterReview {
  /** Returns the name in Kubernetes of the node that joins as `node`. @throws CONTROL_TOKEN_REFUSED, CONTROL_UNAVAILABLE */
  nodeOf(node: string, token: string): Promise<string>;
}

export interface SecureListenerOptions {
  /** The control service. */
  readonly grpc: GrpcServer;
  /** A separate server for peers without a certificate. */
  readonly unauthenticated: GrpcServer;
  /** A separate server for links of other datacenters. */
  readonly links: GrpcServer;
  readonly servers: ConnectionSink;
  /** Server name in the certificate. */
  readonly name: string;
  readonly trust: CertificateIssuer;
  readonly clusters: ReadonlyMap<string, ClusterReview> | undefined;
  /** Returns the reply, as JSON, to a server that has shown a valid token; undefined if no server can join. */
  readonly admitServer: ((joining: JoiningServer) => Promise<string> | undefined) | undefined;
  /** Returns the answer to a server that does not reach this one's member of etcd; undefined for any other caller. */
  readonly answerMember: ((json: string, source: Ip) => Promise<string | undefined> | undefined) | undefined;
  readonly onEphemeralRefused?: TlsListenerOptions["onEphemeralRefused"];
  readonly registry: Pick<RegistryReads, "node" | "servers">;
  readonly store: Store;
  readonly admission: Admission;
  readonly agentsMax: number;
  readonly clock: Clock;
  readonly log: (event: TrustEvent) => void;
}

export type TrustEvent =
  | { readonly kind: "peerRefused"; readonly address: string; readonly why: string }
  | { readonly kind: "enrolled" | "cameBack"; readonly node: string }
  | { readonly kind: "serverAdmitted"; readonly name: string; readonly address: string }
  | { readonly kind: "certifyFailed"; readonly error: unknown }
  | { readonly kind: "enrollFailed"; readonly error: unknown };

export interface SecureListener {
  /** Includes the bound port. */
  readonly address: string;
  close(): Promise<void>;
}

/** @throws CONTROL_LISTEN_FAILED, STORE_UNAVAILABLE */
export async function listenSecurely(
  address: string,
  options: SecureListenerOptions,
): Promise<SecureListener> {
  const { grpc, unauthenticated, name, trust, store, admission, clock, log } = options;
  const { host, port } = splitHostPort(address);
  const { serverCertificateMs } = tlsListenerLimits;
  serveEnrollment(unauthenticated, options);
  serveAdmission(unauthenticated, options);
  serveMembers(unauthenticated, options);
  let listener: TlsListener | undefined;
  const revocations = await Revocations.open(store, clock, (node) => listener?.drop(node));
  try {
    listener = await TlsListener.listen({
      host,
      port,
      certify: async (request) => {
        const { chain, authority, state } = await trust.issueServer(name, request, serverCertificateMs);
        return { chain, authority, fabric: state.fabric, resets: state.resets ?? 0 };
      },
      // Certificates cost 100 ms and 10 MB, which a server without other nodes does not need to spend.
      onDemand: await trust.authorities.isUnused(),
      revocations,
      renewedUntilMs: (holder) => trust.validUntilMs(holder),
      nodes: grpc,
      links: options.links,
      servers: options.servers,
      unauthenticated,
      admission,
      limits: {
        connectionsMax: Math.max(tlsListenerLimits.connectionsMax, options.agentsMax + spareConnections),
      },
      clock,
      onRefused: (peer, why) => log({ kind: "peerRefused", address: peer, why }),
      onEphemeralRefused: (node) => options.onEphemeralRefused?.(node),
      onUncertified: (error) => log({ kind: "certifyFailed", error }),
    });
  } catch (error) {
    revocations.close();
    throw error;
  }
  const bound = listener;
  const stop = trust.authorities.onChange(() => detach("renew the server's certificate", bound.renew()));
  return {
    address: `${address.slice(0, address.lastIndexOf(":"))}:${bound.port}`,
    close: async () => {
      stop();
      revocations.close();
      await bound.close();
      await unauthenticated.close(0);
      await options.links.close(0);
    },
  };
}

function serveEnrollment(
  grpc: GrpcServer,
  { trust, clusters, registry, store, log }: SecureListenerOptions,
): void {
  const failed = (error: unknown) => log({ kind: "enrollFailed", error });
  const authorities = unary(async ({ since }: AuthoritiesRequest) => {
    const state = await trust.authorities.state();
    return create(AuthoritiesReplySchema, {
      certificates: [...trustedAuthorities(state)],
      successions: [...successionsSince(state.successions ?? [], since)],
      admitsEphemeral: true,
      requiresEncryption: (await readEncryption(store)).isStrict,
    });
  }, failed);
  const claimOf = async (node: string, cluster: string, token: string) => {
    const review = clusters?.get(cluster);
    if (review) return { cluster, name: await review.nodeOf(node, token) };
    throw clusterRefused(
      node,
      "the server does not know its cluster",
      "use the same name in --kubernetes on both",
    );
  };
  const enroll = unary(async (message: EnrollRequest) => {
    const { node, tokenId, cluster, secret, request, earlierGeneration: generation } = message;
    const found = registry.node(node);
    // The issuer reads an ephemeral node from the store, where it may be gone already.
    const isInCatalog = found !== undefined && !(found.name === node && found.fabric?.isEphemeral);
    const isServer = registry.servers().some(({ name }) => name.toLowerCase() === node.toLowerCase());
    const join = { node: readNodeName(node), request, isInCatalog, isServer };
    const earlier = generation > 0 ? { generation, untilMs: Number(message.earlierUntilMs) } : undefined;
    const issued = await (cluster === ""
      ? trust.enroll({ ...join, tokenId, secret, isEphemeral: message.isEphemeral, earlier })
      : trust.enrollMember({ ...join, claim: await claimOf(join.node, cluster, secret) }));
    log({ kind: "enrolled", node });
    return create(CertificateReplySchema, issued);
  }, failed);
  const readmit = unary(async ({ node, request }: RenewRequest) => {
    const issued = await trust.readmit(readNodeName(node), request);
    log({ kind: "cameBack", node });
    return create(CertificateReplySchema, issued);
  }, failed);
  grpc
    .serve(enrollmentService.authorities, authorities)
    .serve(enrollmentService.enroll, enroll)
    .serve(enrollmentService.return, readmit);
}

/** The token is spent last, so that a refusal leaves it valid. */
function serveAdmission(grpc: GrpcServer, { admitServer, store, clock, log }: SecureListenerOptions): void {
  const admit = async (request: AdmitServerRequest, { caller }: { readonly caller: { address: string } }) => {
    const { name, address, version, publicAddress, greeting, isProbe, ...proof } = request;
    await checkServerToken(store, clock, proof);
    if (await isEphemeral(store, readNodeName(name).toLowerCase())) throw ephemeralServer(name);
    const json = await admitServer?.({
      name,
      address,
      version,
      publicAddress,
      greeting,
      isProbe,
      source: caller.address,
    });
    if (json === undefined || (!isProbe && proof.claim === ""))
      throw new FabricError(
        "CONTROL_PROTOCOL",
        "admit a server: the request is not supported; install the same release on both servers",
      );
    if (!isProbe) {
      await spendServerToken(store, clock, proof);
      log({ kind: "serverAdmitted", name, address });
    }
    return create(AdmitServerReplySchema, { json });
  };
  grpc.serve(
    enrollmentService.admitServer,
    unary(admit, (error) => log({ kind: "enrollFailed", error })),
  );
}

function serveMembers(grpc: GrpcServer, { answerMember, log }: SecureListenerOptions): void {
  const observe = unary(
    async ({ json }: ObserveRequest, { caller }) => {
      const source = sourceOf(caller.address);
      return create(ObserveReplySchema, { json: (source && (await answerMember?.(json, source))) ?? "" });
    },
    (error) => log({ kind: "enrollFailed", error }),
  );
  grpc.serve(enrollmentService.observe, observe);
}

/** Serves certificate renewals for nodes with a valid certificate, on the control service's own server. */
export function serveRenewal(
  grpc: GrpcServer,
  trust: CertificateIssuer,
  registry: RegistryReads,
  log: (event: TrustEvent) => void,
  dnsDomains?: readonly string[],
): void {
  const failed = (error: unknown) => log({ kind: "enrollFailed", error });
  const renew = unary(async ({ node, request }: RenewRequest, { caller: { certified } }) => {
    if (certified?.identity.kind !== "node") throw withoutCertificate(node);
    const { name, generation, tenant } = certified.identity;
    assertOwnName(registry, name);
    const issued = await trust.renew(name, generation, request, certified.fingerprint(), tenant);
    return create(CertificateReplySchema, issued);
  }, failed);
  const serving = unary(async ({ node, request }: RenewRequest, { caller: { certified } }) => {
    if (certified?.identity.kind !== "node") throw withoutCertificate(node);
    const { name } = certified.identity;
    assertOwnName(registry, name);
    const names = namesOfNode(name, registry.datacenter, addressesOf(name, registry), dnsDomains);
    return create(CertificateReplySchema, await trust.issueServing(names, request));
  }, failed);
  const observe = unary(
    async (_: ObserveRequest, { caller }) => create(ObserveReplySchema, { source: caller.address }),
    failed,
  );
  grpc
    .serve(renewalService.renew, renew)
    .serve(renewalService.serving, serving)
    .serve(renewalService.observe, observe);
}

/**
 * Returns the node's addresses from the catalog, where the node itself reported them. An address that another node also
 * has is not certified, unless that node is ephemeral and down.
 * @throws CONTROL_UNAVAILABLE
 */
function addressesOf(name: string, registry: RegistryReads): readonly Ip[] {
  const node = registry.node(name);
  if (node?.name !== name) {
    throw new FabricError(
      "CONTROL_UNAVAILABLE",
      `get a certificate for HTTPS on node "${name}": the node is not in the catalog yet; the agent retries automatically`,
      { details: { node: name } },
    );
  }
  const all = (record: NodeRecord) => [record.address, ...(record.fabric?.underlay ?? [])];
  const isRival = (other: NodeRecord) =>
    other.name !== node.name && (!other.fabric?.isEphemeral || registry.isLive(other.name));
  const foreign = new Set(registry.nodes().filter(isRival).flatMap(all));
  return [...new Set(all(node))].filter((ip) => !foreign.has(ip));
}

function ephemeralServer(name: string): FabricError {
  return new FabricError("CONTROL_TOKEN_REFUSED", `admit server "${name}": an ephemeral node has this name`, {
    fix: "run `heddle node leave` on that node, and try again in some seconds",
    details: { node: name },
  });
}

function withoutCertificate(node: string): FabricError {
  return new FabricError(
    "CONTROL_IDENTITY_REFUSED",
    `renew the certificate of node "${node}": the connection has no client certificate; join with a token`,
    { details: { node } },
  );
}
