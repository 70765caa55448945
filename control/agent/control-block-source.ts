/**
 * ipam's `BlockSource` over the control protocol: networks come from the `fabric` view, claims are unary calls in the
 * node's current lease.
 */
import { create } from "@bufbuild/protobuf";
import { FabricError } from "../../base/errors/index.ts";
import {
  type BlockClaim,
  type BlockSource,
  ipamKeys,
  type NetworkRecord,
  type StaticClaim,
} from "../../ipam/index.ts";
import { controlClientLimits } from "../limits.ts";
import {
  ClaimBlockRequestSchema,
  ClaimStaticRequestSchema,
  ReleaseRequestSchema,
  RelinquishRequestSchema,
} from "../proto/gen/fabric_pb.ts";
import type { ControlClient } from "./control-client.ts";
import type { ViewHandle } from "./view-handle.ts";

/** `fabric` is the handle of the `fabric` view; it must stay open. */
export function controlBlockSource(client: ControlClient, fabric: ViewHandle): BlockSource {
  const nodeLease = (epoch = client.state.welcome?.epoch ?? 0) => ({
    node: client.node.name,
    epoch: BigInt(epoch),
  });
  return {
    network: (name) => fabric.items.get(ipamKeys.network(name)) as NetworkRecord | undefined,
    async claimBlock({ network, pool, held, within = "", joiningEpoch }) {
      const action = `claim block of network "${network}"`;
      const request = create(ClaimBlockRequestSchema, {
        ...nodeLease(joiningEpoch),
        network,
        pool,
        held: [...held],
        within,
      });
      const options = claimOptions(action, joiningEpoch);
      return readClaim<BlockClaim>((await client.call("claimBlock", request, options)).claim, action);
    },
    async claimStatic({ network, ip, owner, joiningEpoch }) {
      const action = `claim ${ip} of network "${network}"`;
      const request = create(ClaimStaticRequestSchema, { ...nodeLease(joiningEpoch), network, ip, ...owner });
      const options = claimOptions(action, joiningEpoch);
      return readClaim<StaticClaim>((await client.call("claimStatic", request, options)).claim, action);
    },
    async releaseBlock(claim) {
      const action = `release block ${claim.cidr} of network "${claim.network}"`;
      await client.call("releaseBlock", release(claim), { action });
    },
    async releaseStatic(claim) {
      const action = `release ${claim.ip} of network "${claim.network}"`;
      await client.call("releaseStatic", release(claim), { action });
    },
  };
}

/** Notifies the servers that this node uses nothing from an earlier node lease. */
export async function relinquishNodeLease(client: ControlClient, epoch: number): Promise<void> {
  const request = create(RelinquishRequestSchema, { node: client.node.name, epoch: BigInt(epoch) });
  await client.call("relinquish", request, { action: `relinquish epoch ${epoch}` });
}

function claimOptions(action: string, joiningEpoch: number | undefined) {
  return joiningEpoch === undefined
    ? { action, timeoutMs: controlClientLimits.claimTimeoutMs }
    : { action, isPartOfJoin: true };
}

function release(claim: BlockClaim | StaticClaim) {
  return create(ReleaseRequestSchema, {
    node: claim.node,
    epoch: BigInt(claim.epoch),
    claim: JSON.stringify(claim),
  });
}

function readClaim<Claim>(text: string, action: string): Claim {
  try {
    return JSON.parse(text) as Claim;
  } catch (cause) {
    throw new FabricError(
      "CONTROL_PROTOCOL",
      `${action}: the response has an invalid format; install the same release on agent and server`,
      {
        cause,
      },
    );
  }
}
