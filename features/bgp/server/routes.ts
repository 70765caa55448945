/** `/v1/heddle/bgp/peers`: the BGP peers of the fabric's nodes. Passwords are accepted, but never returned. */
import * as z from "zod";
import { empty, json, models, type Operation, operation } from "../../../api/index.ts";
import type { BgpPeer, BgpPeerStore } from "../../../bgp/index.ts";

const names = z.array(z.string().max(253)).max(1024);

/** Checks the format only; `defineBgpPeer` validates the content. */
export const bgpPeerSpec = z
  .strictObject({
    name: z.string().max(64),
    address: z.string().max(64).exactOptional().describe("Absent: each node is a peer of all others."),
    as: z.int().exactOptional().describe("AS number of the router; default: that of the nodes."),
    localAs: z.int().exactOptional().describe("AS number of the nodes; default 64512."),
    nodes: names.exactOptional().describe("Nodes that have this peer; default: all."),
    zones: names.exactOptional().describe("Zones whose nodes have this peer; default: all."),
    password: z.string().max(80).exactOptional(),
    bfd: z.boolean().exactOptional(),
    holdTimeSeconds: z.int().exactOptional().describe("Hold time that the nodes offer; default 9."),
    ttlSecurity: z.boolean().exactOptional().describe("For a router that demands a TTL of 255 (RFC 5082)."),
  })
  .register(models, { id: "BgpPeerSpec" });

const { password: _, ...shown } = bgpPeerSpec.shape;
const peer = z
  .strictObject({ ...shown, as: z.int(), localAs: z.int(), hasPassword: z.boolean() })
  .register(models, { id: "BgpPeer" });

const peerChange = bgpPeerSpec
  .omit({ name: true })
  .extend({ password: z.string().max(80).nullable().exactOptional() });

export type BgpPeerShape = z.infer<typeof peer>;

const path = "/v1/heddle/bgp/peers";

export function bgpOperations(peers: BgpPeerStore): readonly Operation[] {
  return [
    operation({
      id: "listBgpPeers",
      needs: "operator:read",
      method: "GET",
      path,
      summary: "All BGP peers, without their passwords.",
      answers: { 200: { description: "Peers by name.", schema: z.array(peer) } },
      handle: async (call) => json(call, (await peers.list()).map(withoutPassword)),
    }),
    operation({
      id: "addBgpPeer",
      needs: "operator:write",
      method: "POST",
      path,
      summary: "Adds a BGP peer.",
      body: bgpPeerSpec,
      answers: { 201: { description: "The peer.", schema: peer } },
      handle: async (call, { body }) => json(call, withoutPassword(await peers.add(body)), {}, 201),
    }),
    operation({
      id: "updateBgpPeer",
      needs: "operator:write",
      method: "PUT",
      path: `${path}/{name}`,
      summary:
        "Changes the given fields of a BGP peer. An empty list selects all nodes or zones, and `null` removes the password.",
      argument: { description: "Name of the peer." },
      body: peerChange,
      answers: { 200: { description: "The peer.", schema: peer } },
      handle: async (call, { body }) => json(call, withoutPassword(await peers.update(call.rest, body))),
    }),
    operation({
      id: "removeBgpPeer",
      needs: "operator:write",
      method: "DELETE",
      path: `${path}/{name}`,
      summary: "Removes a BGP peer; nodes without any other stop BGP.",
      argument: { description: "Name of the peer." },
      answers: { 204: { description: "Done." } },
      handle: async ({ rest }) => {
        await peers.remove(rest);
        return empty(204);
      },
    }),
  ];
}

function withoutPassword({ password, nodes, zones, ...rest }: BgpPeer): BgpPeerShape {
  return {
    ...rest,
    ...(nodes && { nodes: [...nodes] }),
    ...(zones && { zones: [...zones] }),
    hasPassword: password !== undefined,
  };
}
