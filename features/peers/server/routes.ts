/** `/v1/heddle/peers`: machines that are endpoints of a network through a stock WireGuard client. No private key passes here. */
import * as z from "zod";
import { json, models, type Operation, operation } from "../../../api/index.ts";
import type { Rights } from "../../../registry/index.ts";
import type { PeerChanges } from "./tenant-peers.ts";

const text = z.string();
const expires = text.describe("The time at which its traffic ends, as 2030-01-31 or 2030-01-31T18:00:00Z.");
const endpoint = text.describe(
  "`HOST` or `HOST:PORT` at which it reaches its gateway; default: that node's address.",
);

/** Checks the format only; `definePeerSpec` validates the content. */
export const wireguardPeerSpec = z.strictObject({
  name: text,
  network: text,
  via: text.describe("The node that is its gateway."),
  publicKey: text.describe("As `wg pubkey` prints it."),
  labels: z.record(text, text).exactOptional(),
  expires: expires.exactOptional(),
  endpoint: endpoint.exactOptional(),
  ipv6: z.boolean().exactOptional().describe("`false` for a machine without IPv6."),
});

const routes = z
  .enum(["all", "own"])
  .exactOptional()
  .describe(
    "The file lists all ranges that the peer reaches, or only its own network, which lets it run beside another file.",
  );

const unconfirmed = z.string().exactOptional().describe("Why the gateway does not have the change yet.");

const peer = wireguardPeerSpec
  .extend({
    file: z
      .strictObject({
        addresses: z.array(z.string()),
        gatewayKey: z.string(),
        endpoint: z.string(),
        allowed: z.array(z.string()),
        routes,
        dns: z.string().exactOptional(),
        dnsDomains: z.array(z.string()).exactOptional().describe("The domains of `--dns-domain`."),
      })
      .describe("The settings of the file that was last issued."),
    state: z
      .enum(["connected", "idle", "expired", "failed", "unobserved"])
      .exactOptional()
      .describe("Only in the list."),
    lastHandshakeMs: z.number().exactOptional(),
    problem: z.string().exactOptional(),
    sharesName: z
      .literal(true)
      .exactOptional()
      .describe("For a new peer: a container has the same DNS name."),
    outdated: z.string().exactOptional().describe("The reason why that file is outdated."),
    unconfirmed,
  })
  .register(models, { id: "Peer" });

const path = "/v1/heddle/peers";
const argument = { description: "Name of the peer." };

/** `peersOf` returns the peers that a token manages, and loads its code at the first request about peers. */
export function peerOperations(peersOf: (rights: Rights) => Promise<PeerChanges>): readonly Operation[] {
  return [
    operation({
      id: "listPeers",
      needs: "tenant:read",
      method: "GET",
      path,
      summary: "All WireGuard peers, with their state at their gateways.",
      answers: { 200: { description: "Peers by name.", schema: z.array(peer) } },
      handle: async (call) => json(call, await (await peersOf(call.rights())).list()),
    }),
    operation({
      id: "addPeer",
      needs: "tenant:write",
      method: "POST",
      path,
      summary:
        "Adds a WireGuard peer. Without `via`, the server chooses the gateway if there is an obvious one.",
      body: wireguardPeerSpec.extend({ via: wireguardPeerSpec.shape.via.exactOptional(), routes }),
      answers: { 201: { description: "The peer.", schema: peer } },
      handle: async (call, { body }) => json(call, await (await peersOf(call.rights())).add(body), {}, 201),
    }),
    operation({
      id: "updatePeer",
      needs: "tenant:write",
      method: "PUT",
      path: `${path}/{name}`,
      summary: "Changes the given fields of a WireGuard peer; `null` removes a field or a label.",
      argument,
      body: z.strictObject({
        labels: z.record(text, text.nullable()).exactOptional(),
        expires: expires.nullable().exactOptional(),
        endpoint: endpoint.nullable().exactOptional(),
        issuesFile: z
          .boolean()
          .exactOptional()
          .describe("Brings `file` up to date, for a new copy of the peer's file."),
        routes,
      }),
      answers: { 200: { description: "The peer.", schema: peer } },
      handle: async (call, { body }) =>
        json(call, await (await peersOf(call.rights())).update(call.rest, body)),
    }),
    operation({
      id: "removePeer",
      needs: "tenant:write",
      method: "DELETE",
      path: `${path}/{name}`,
      summary: "Removes a WireGuard peer, and waits until its gateway has ended its traffic.",
      argument,
      answers: {
        200: {
          description: "Removed.",
          schema: z.strictObject({ name: z.string(), via: z.string(), unconfirmed }),
        },
      },
      handle: async (call) => json(call, await (await peersOf(call.rights())).remove(call.rest)),
    }),
  ];
}
