/**
 * `/v1/heddle/tokens` and `revocations`: manage which nodes may join. Access to these routes means control over the
 * fabric. Only the local socket of a server's host serves them; elsewhere the same routes return an explanation.
 */
import * as z from "zod";
import { FabricError } from "../../base/errors/index.ts";
import { packSnapshot } from "../consul/snapshot/archive.ts";
import { empty } from "../http/request.ts";
import { json } from "../http/route.ts";
import type { TrustBackend } from "./fabric-backend.ts";
import { type Operation, operation } from "./operation.ts";
import { models } from "./shapes.ts";

const tokenSpec = z
  .strictObject({
    role: z.literal("server").exactOptional().describe("Admits a further server instead of a node."),
    node: z.string().max(255).exactOptional().describe("The only node that can join with the token."),
    datacenter: z.string().exactOptional().describe("Admits a link from this datacenter instead of a node."),
    readmits: z
      .boolean()
      .exactOptional()
      .describe(
        "Known nodes can join without the key of their last certificate, unless they were revoked. Use it after restoring an older copy of the store.",
      ),
    ephemeral: z
      .boolean()
      .exactOptional()
      .describe("Admits nodes that are expected to vanish. The defaults are then a million uses and a year."),
    tenant: z.string().max(64).exactOptional().describe("The tenant to which the admitted nodes belong."),
    servers: z
      .array(z.string().max(300))
      .max(100)
      .readonly()
      .exactOptional()
      .describe(
        "For an ephemeral token, each `HOST:PORT` in its join line. The status reports when no server has any of them.",
      ),
    uses: z
      .int()
      .min(1)
      .exactOptional()
      .describe("Number of nodes that can join with the token. Default: 1."),
    ttlMs: z.int().min(1).exactOptional().describe("Lifetime of the token. Default: one hour."),
  })
  .register(models, { id: "TokenSpec" });

const token = z
  .strictObject({
    id: z.string(),
    role: z.literal("server").exactOptional(),
    node: z.string().exactOptional(),
    datacenter: z.string().exactOptional(),
    readmits: z.boolean().exactOptional(),
    ephemeral: z.boolean().exactOptional(),
    tenant: z.string().exactOptional(),
    servers: z.array(z.string()).readonly().exactOptional(),
    usesLeft: z.int(),
    createdAtMs: z.int(),
    expiresAtMs: z.int(),
  })
  .register(models, { id: "Token" });

const newToken = z
  .strictObject({ ...token.shape, token: z.string().describe("The secret, which is returned only once.") })
  .register(models, { id: "NewToken" });

const authority = z
  .strictObject({
    fabric: z.string(),
    step: z.enum(["steady", "distributing", "moving"]),
    authorities: z.array(
      z.strictObject({
        fingerprint: z.string(),
        role: z.enum(["signs", "next", "former"]),
        untilMs: z.int(),
      }),
    ),
    nodes: z.int().describe("Number of nodes with a valid certificate."),
    waitsFor: z.int().describe("Number of those nodes that are not ready for the next step."),
    stepUntilMs: z.int().exactOptional().describe("Time at which the next step starts regardless."),
  })
  .register(models, { id: "Authority" });

const done = { description: "Done." };

export function trustOperations(
  backend: TrustBackend | undefined,
  datacenter: string,
  wallMs: () => number,
): readonly Operation[] {
  return [
    operation({
      id: "createToken",
      needs: "operator:write",
      method: "POST",
      path: "/v1/heddle/tokens",
      summary: "Creates a join token. Only on a server's local socket.",
      body: tokenSpec,
      answers: { 201: { description: "The token.", schema: newToken } },
      handle: async (call, { body }) => json(call, await known(backend).createToken(body), {}, 201),
    }),
    operation({
      id: "listTokens",
      needs: "operator:write",
      method: "GET",
      path: "/v1/heddle/tokens",
      summary: "Lists the valid join tokens without their secrets. Only on a server's local socket.",
      answers: { 200: { description: "Join tokens.", schema: z.array(token) } },
      handle: async (call) => json(call, await known(backend).tokens()),
    }),
    operation({
      id: "removeToken",
      needs: "operator:write",
      method: "DELETE",
      path: "/v1/heddle/tokens/{id}",
      summary: "Revokes a join token. Only on a server's local socket.",
      argument: { description: "ID of the token." },
      answers: { 204: done },
      handle: async ({ rest }) => {
        await known(backend).removeToken(rest);
        return empty(204);
      },
    }),
    operation({
      id: "authority",
      needs: "operator:read",
      method: "GET",
      path: "/v1/heddle/authority",
      summary:
        "Shows the fabric's certificate authority and the progress of its rotation. Only on a server's local socket.",
      answers: { 200: { description: "Current state of the authority.", schema: authority } },
      handle: async (call) => json(call, await known(backend, "read the state of the CA").authorityStatus()),
    }),
    operation({
      id: "rotateAuthority",
      needs: "operator:write",
      method: "POST",
      path: "/v1/heddle/authority/rotation",
      summary:
        "Starts to replace the certificate authority step by step. All nodes stay connected. Only on a server's local socket.",
      answers: { 204: done },
      handle: async () => {
        await known(backend, "rotate the CA").rotateAuthority();
        return empty(204);
      },
    }),
    operation({
      id: "resetAuthority",
      needs: "operator:write",
      method: "POST",
      path: "/v1/heddle/authority/reset",
      summary:
        "Replaces the certificate authority immediately, and that of the etcd that Heddle runs. All previous certificates become invalid. Returns a token with which known nodes can join again with their keys. Only on a server's local socket.",
      answers: { 201: { description: "The token.", schema: newToken } },
      handle: async (call) =>
        json(call, await known(backend, "reset the CA").resetAuthority(call.request.signal), {}, 201),
    }),
    operation({
      id: "revokeNode",
      needs: "operator:write",
      method: "POST",
      path: "/v1/heddle/revocations",
      summary: "Revokes all certificates of a node immediately. Only on a server's local socket.",
      body: z.strictObject({ node: z.string().min(1).max(255) }),
      answers: { 204: done },
      handle: async (_call, { body }) => {
        await known(backend).revokeNode(body.node);
        return empty(204);
      },
    }),
    operation({
      id: "backup",
      needs: "operator:write",
      method: "GET",
      path: "/v1/heddle/backup",
      summary:
        "Returns a complete backup of the fabric, including its secrets. Only on a server's local socket.",
      answers: { 200: { description: "The archive.", mediaType: "application/x-gzip" } },
      handle: async (call) => {
        // The backup has every token.
        call.rights().assert("acl", "", "write");
        const { revision, records } = await known(backend, "save a complete backup").backup();
        const about = {
          datacenter,
          revision,
          at: new Date(wallMs()).toISOString(),
          content: "whole",
        } as const;
        const headers = { "Content-Type": "application/x-gzip" };
        return { status: 200, headers, body: packSnapshot(about, records) };
      },
    }),
  ];
}

/** @throws API_SOCKET_ONLY */
export function known(backend: TrustBackend | undefined, action = "manage node access"): TrustBackend {
  if (backend) return backend;
  throw new FabricError(
    "API_SOCKET_ONLY",
    `${action}: only a server's local socket allows this; run the command as root on a server's host`,
  );
}
