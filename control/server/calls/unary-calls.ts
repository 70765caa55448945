/**
 * The calls outside of the session stream: claims, and HTTP API requests forwarded from another node. Each call names
 * its node. Calls in progress are limited per node and in total, and end when the caller gives up.
 */
import { create } from "@bufbuild/protobuf";
import { type Cidr, parseCidr, parseIp } from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import type { BlockClaim, StaticClaim } from "../../../ipam/index.ts";
import type { UnaryInput, UnaryName, UnaryOutput } from "../../control-service.ts";
import {
  bytesOf,
  fromFields,
  type HttpHandler,
  requestHeaders,
  responseHeaders,
  toFields,
} from "../../http-exchange.ts";
import {
  AskNodeReplySchema,
  ClaimReplySchema,
  HelloSchema,
  HttpResponseSchema,
  ReleaseReplySchema,
  type ReleaseRequest,
  RestateReplySchema,
} from "../../proto/gen/fabric_pb.ts";
import { nodeRecordOf, readHello } from "../session/read-hello.ts";
import type { CallCount } from "./call-count.ts";
import type { PoolService } from "./pool-service.ts";

export interface UnaryContext {
  readonly pools: PoolService;
  readonly leave?: ((node: string, epoch: number) => Promise<void>) | undefined;
  readonly http: HttpHandler;
  /** Passes a question to the agent of a node. @throws CONTROL_NODE_UNREACHED, CONTROL_LIMIT, CONTROL_TIMEOUT */
  readonly ask: (target: string, json: string, caller: string) => Promise<string>;
  readonly tenantOfNode: (node: string) => string | undefined;
  /** Returns the epoch in the catalog. */
  readonly epochOfNode: (node: string) => number | undefined;
  readonly datacenter: string;
  readonly calls: CallCount;
}

type Work<Name extends UnaryName> = (
  request: UnaryInput<Name>,
  signal: AbortSignal,
  /** The tenant in the caller's certificate. */
  tenant?: string,
) => Promise<UnaryOutput<Name>>;

export type UnaryCalls = { readonly [Name in UnaryName]: Work<Name> };

export function unaryCalls({
  pools,
  leave,
  http,
  ask,
  tenantOfNode,
  epochOfNode,
  datacenter,
  calls,
}: UnaryContext): UnaryCalls {
  const counted =
    <Name extends UnaryName>(work: Work<Name>): Work<Name> =>
    async (request, signal, tenant) => {
      calls.enter(request.node);
      try {
        return await work(request, signal, tenant);
      } finally {
        calls.leave(request.node);
      }
    };
  return {
    claimBlock: counted<"claimBlock">(
      async ({ node, epoch, network, pool, held, within }, _signal, tenant) => {
        const request = {
          network,
          pool: parseCidr(pool),
          held: held.map((text) => parseCidr(text)),
          ...(within !== "" && { within: parseCidr(within) }),
        };
        return claimReply(await pools.claimBlock(node, Number(epoch), request, tenant));
      },
    ),
    claimStatic: counted<"claimStatic">(
      async ({ node, epoch, network, ip, containerId, ifname }, _signal, tenant) => {
        const request = { network, ip: parseIp(ip), owner: { containerId, ifname } };
        return claimReply(await pools.claimStatic(node, Number(epoch), request, tenant));
      },
    ),
    releaseBlock: counted<"releaseBlock">(async (request) => {
      const claim = readClaim<BlockClaim>(request, ["cidr"]);
      await pools.releaseBlock({ ...claim, cidr: parseCidr(claim.cidr) satisfies Cidr });
      return create(ReleaseReplySchema);
    }),
    releaseStatic: counted<"releaseStatic">(async (request) => {
      const claim = readClaim<StaticClaim>(request, ["ip"]);
      await pools.releaseStatic({ ...claim, ip: parseIp(claim.ip) });
      return create(ReleaseReplySchema);
    }),
    relinquish: counted<"relinquish">(async ({ node, epoch }) => {
      await pools.relinquish(node, Number(epoch));
      return create(ReleaseReplySchema);
    }),
    leave: counted<"leave">(async ({ node, epoch }) => {
      if (!leave)
        throw new FabricError("CONTROL_PROTOCOL", `remove node "${node}": this server removes no nodes`);
      await leave(node, Number(epoch));
      return create(ReleaseReplySchema);
    }),
    restate: counted<"restate">(async ({ node, hello, statement }, _signal, tenant) => {
      const agent = { ...readHello(hello ?? create(HelloSchema)), ...(tenant && { tenant }) };
      if (agent.name !== node) throw foreignInventory(node);
      const record = nodeRecordOf(agent, datacenter, Number(hello?.epoch ?? 0));
      const concession = await pools.restate(node, statement, record, {
        tenant,
        renewal: Number(hello?.renewal ?? 0),
        catalogEpoch: epochOfNode(node),
      });
      return create(RestateReplySchema, { concession: concession ? JSON.stringify(concession) : "" });
    }),
    askNode: counted<"askNode">(async ({ node, target, json }, _signal, tenant) => {
      if (tenant !== undefined && tenantOfNode(target) !== tenant) throw outsideOfTenant(target, tenant);
      return create(AskNodeReplySchema, { json: await ask(target, json, node) });
    }),
    http: counted<"http">(async ({ node, method, target, headers, body }, signal) => {
      const request = { node, method, target, headers: fromFields(headers, requestHeaders), body, signal };
      const response = await http({ ...request, takesStream: false });
      return create(HttpResponseSchema, {
        status: response.status,
        headers: toFields(response.headers, responseHeaders),
        body: bytesOf(response.body as string | Uint8Array),
      });
    }),
  };
}

/** The same for a node that does not exist. */
function outsideOfTenant(target: string, tenant: string): FabricError {
  const node = target.slice(0, 80);
  return new FabricError(
    "CONTROL_NODE_UNREACHED",
    `ask node "${node}": a machine of tenant ${tenant} asks only that tenant's machines`,
    { fix: "run the command on a node of the operator", details: { node, reason: "tenant" } },
  );
}

function foreignInventory(node: string): FabricError {
  return new FabricError(
    "CONTROL_PROTOCOL",
    `record the addresses of node "${node}": the report names another node; install the same release on agent and server`,
  );
}

function claimReply(claim: BlockClaim | StaticClaim) {
  return create(ClaimReplySchema, { claim: JSON.stringify(claim) });
}

/** Reads a returned claim. Only the node that owns it may return it, and only under its current node lease. */
function readClaim<Claim extends BlockClaim | StaticClaim>(
  { node, epoch, claim: text }: ReleaseRequest,
  texts: readonly (keyof Claim)[],
): Claim {
  let claim: Partial<Claim> | null;
  try {
    claim = JSON.parse(text) as Partial<Claim> | null;
  } catch {
    claim = null;
  }
  const keys: readonly (keyof Claim)[] = [...texts, "network", "pool", "node"];
  if (typeof claim !== "object" || claim === null || keys.some((key) => typeof claim[key] !== "string")) {
    throw new FabricError(
      "CONTROL_PROTOCOL",
      `release claim of node "${node}": the claim has an invalid format; install the same release on agent and server`,
    );
  }
  if (claim.node !== node || claim.epoch !== Number(epoch)) {
    throw new FabricError(
      "CONTROL_STALE_EPOCH",
      `release claim of node "${node}" in epoch ${epoch}: the claim belongs to node "${claim.node}" in epoch ${claim.epoch}; only that node can release it`,
      { details: { node, epoch: Number(epoch) } },
    );
  }
  return claim as Claim;
}
