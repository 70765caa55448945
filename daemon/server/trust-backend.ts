/**
 * The API's backend for join tokens, node certificates and the authority. It shows the shared trust records of the
 * servers, without secrets.
 */
import { X509Certificate } from "node:crypto";
import type { AuthorityStatus, JoinTokenInfo, Relays, TrustBackend } from "../../api/index.ts";
import { isHostLabel } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { knownTenant } from "../../base/tenancy/index.ts";
import { shellWord } from "../../base/text/index.ts";
import {
  type CertificateIssuer,
  fingerprintOf,
  linkOfHolder,
  linkTokenSpec,
  stepOf,
  type TokenRecord,
  trustedAuthorities,
  trustLimits,
  waitedFor,
} from "../../control/index.ts";
import { fabricNodeName, type RegistryReads, type RegistryWriter } from "../../registry/index.ts";

export interface TrustBackendOptions {
  readonly issuer: CertificateIssuer;
  readonly registry: Pick<RegistryReads, "node" | "nodes" | "servers" | "acl" | "barrier">;
  readonly writer: Pick<RegistryWriter, "relayList" | "setRelayList" | "markRevoked">;
  /** Returns the servers, including the missing ones. */
  readonly servers: () => readonly { readonly id: string; readonly name: string }[];
  readonly nowMs: () => number;
  /** Returns true while the address plan is recovered, because the store was lost or is an older copy. */
  readonly isGathering: () => Promise<boolean>;
  /** Rejects if no further server could join. */
  readonly assertMayGrow: () => Promise<unknown>;
  /** Shuts former servers out of the store, where they could read the new authority. */
  readonly beforeReset: () => Promise<unknown>;
  readonly backup: TrustBackend["backup"];
}

export function trustBackend(options: TrustBackendOptions): TrustBackend {
  const { issuer, registry, writer, nowMs, isGathering, backup } = options;
  return {
    backup,
    async createToken({ datacenter, ...spec }) {
      if (spec.tenant !== undefined) await assertForTenant(registry, spec.tenant, spec.role ?? datacenter);
      if (spec.role === "server" && !spec.ephemeral) {
        if (datacenter !== undefined || spec.node !== undefined || spec.readmits)
          throw new FabricError(
            "CONTROL_TOKEN_INVALID",
            "create a token for a server: --node, --readmit and --datacenter apply only to other tokens; omit them",
          );
        await options.assertMayGrow();
      }
      const node = spec.node === undefined ? {} : { node: fabricNodeName(registry, spec.node) };
      const { text, record } = await issuer.createToken(
        datacenter === undefined ? { ...spec, ...node } : linkTokenSpec(datacenter, spec),
      );
      return { ...infoOf(record), token: text };
    },
    tokens: async () => (await issuer.tokens.list()).map(infoOf),
    async removeToken(id) {
      if (await issuer.tokens.remove(id)) return;
      throw new FabricError(
        "CONTROL_TOKEN_NOT_FOUND",
        `remove join token "${id}": no such token; list them with \`heddle token ls\``,
      );
    },
    async revokeNode(nameOrId) {
      const node = fabricNodeName(registry, nameOrId);
      const server = options.servers().find(({ name }) => name.toLowerCase() === node.toLowerCase());
      // The agent of a server's own process has the id of the server, and needs no certificate. Any other one has joined.
      const id = registry.node(node)?.id;
      const hasJoined = id !== undefined && id !== server?.id && (await issuer.hasIssued(node));
      if (server && !hasJoined) throw isServer(server.name, options.servers().length === 1);
      // A node that was removed from the catalog, or has not connected yet, can still have a valid certificate.
      if (!registry.node(node)?.fabric && !(await issuer.hasIssued(node))) {
        throw new FabricError(
          "IPAM_NODE_NOT_FOUND",
          `revoke node "${nameOrId}": no such node in the fabric; list them with \`heddle node ls\``,
        );
      }
      await issuer.revoke(node);
      await writer.markRevoked(node);
    },
    relays: () => relaysOf(options),
    async allowRelays(nodes) {
      const names = nodes?.map((node) => relayName(registry, node));
      await writer.setRelayList(names);
      return relaysOf(options);
    },
    authorityStatus: () => authorityStatus(issuer, nowMs()),
    async rotateAuthority() {
      await issuer.authorities.rotate();
    },
    async resetAuthority(signal) {
      await options.beforeReset();
      // Without the token in the answer, no node could return.
      signal?.throwIfAborted();
      const nodes = registry.nodes().filter(({ fabric }) => fabric && !fabric.tenant).length;
      // During a recovery the nodes are not known yet, and their keys are newer than those in an older copy.
      const whom = (await isGathering())
        ? { readmits: true, uses: trustLimits.tokenUsesMax }
        : { uses: Math.max(1, nodes) };
      // A thief of the authority may have a token too, and only honest clients compare its fingerprint.
      await issuer.tokens.revokeAll();
      await issuer.authorities.reset();
      const { text, record } = await issuer.createToken({ ...whom, ttlMs: resetTokenMs });
      return { ...infoOf(record), token: text };
    },
  };
}

/** @throws CONTROL_TOKEN_INVALID, TENANT_NOT_FOUND */
async function assertForTenant(
  registry: TrustBackendOptions["registry"],
  tenant: string,
  otherRole: string | undefined,
): Promise<void> {
  const action = "create a token for a tenant";
  if (otherRole !== undefined)
    throw new FabricError("CONTROL_TOKEN_INVALID", `${action}: servers and links belong to no tenant`, {
      fix: "omit --role and --datacenter, or --tenant",
    });
  await registry.barrier();
  knownTenant(action, tenant, registry.acl.tenants);
}

function isServer(name: string, isOnly: boolean): FabricError {
  return new FabricError(
    "DAEMON_NODE_IS_SERVER",
    `revoke node "${name}": its machine is a server, which needs no certificate of a node`,
    {
      fix: isOnly
        ? "first join another server, because this one has the only copy of the store"
        : `run \`heddle server leave\` there, or switch it off and run \`heddle server forget ${shellWord(name)}\`; then repeat this command, and purge its disk, which has the keys of the store`,
    },
  );
}

/** The node need not have joined yet. @throws CONTROL_INVALID_NODE */
function relayName(registry: TrustBackendOptions["registry"], nameOrId: string): string {
  const name = fabricNodeName(registry, nameOrId);
  if (registry.node(name)?.fabric?.tenant)
    throw new FabricError(
      "CONTROL_INVALID_NODE",
      `allow relay "${name}": it belongs to a tenant, which could read the traffic of others; choose a node of the operator`,
    );
  if (name.split(".").every(isHostLabel)) return name;
  throw new FabricError(
    "CONTROL_INVALID_NODE",
    `allow relay ${JSON.stringify(nameOrId)}: the name is not a host name; separate several nodes with spaces`,
  );
}

async function relaysOf({ registry, writer }: TrustBackendOptions): Promise<Relays> {
  const allowed = await writer.relayList();
  const nodesWith = (role: "isRelay" | "isRelayRefused") =>
    registry.nodes().flatMap(({ name, fabric }) => (fabric?.wireguard?.[role] ? [name] : []));
  return { ...(allowed && { allowed }), relays: nodesWith("isRelay"), refused: nodesWith("isRelayRefused") };
}

/** Time for an operator to visit all nodes. */
const resetTokenMs = 24 * 3600_000;

async function authorityStatus(issuer: CertificateIssuer, nowMs: number): Promise<AuthorityStatus> {
  const state = await issuer.authorities.state();
  const issued = await issuer.authorities.issued();
  const step = stepOf(state);
  const roles = ["signs", state.next ? "next" : "former"] as const;
  return {
    fabric: state.fabric,
    step,
    authorities: trustedAuthorities(state).map((certificate, index) => ({
      fingerprint: fingerprintOf(certificate),
      role: roles[index === 0 ? 0 : 1],
      untilMs: Date.parse(new X509Certificate(certificate).validTo),
    })),
    nodes: issued.filter(({ untilMs }) => untilMs > nowMs).length,
    waitsFor: waitedFor(state, issued, nowMs).length,
    ...(state.stepSinceMs !== undefined && { stepUntilMs: state.stepSinceMs + trustLimits.rotationStepMs }),
  };
}

function infoOf({ hash: _, claims: __, uses: ___, ...info }: TokenRecord): JoinTokenInfo {
  const { node = "", ...rest } = info;
  const datacenter = linkOfHolder(node);
  return datacenter === undefined ? info : { ...rest, datacenter };
}
