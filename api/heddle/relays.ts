/**
 * `/v1/heddle/relays`: which nodes may be relays. A relay reads encrypted traffic, so like join tokens, only the local
 * socket of a server's host serves these routes.
 */
import * as z from "zod";
import { wireguardLimits } from "../../overlay/index.ts";
import { json } from "../http/route.ts";
import type { TrustBackend } from "./fabric-backend.ts";
import { type Operation, operation } from "./operation.ts";
import { models } from "./shapes.ts";
import { known } from "./trust.ts";

const path = "/v1/heddle/relays";

const relays = z
  .strictObject({
    allowed: z.array(z.string()).exactOptional().describe("Nodes that may be relays. Absent if all may."),
    relays: z.array(z.string()).describe("Nodes that are relays."),
    refused: z.array(z.string()).describe("Nodes that run with `--relay` and are not allowed."),
  })
  .register(models, { id: "Relays" });

const answers = { 200: { description: "The relays.", schema: relays } };

export function relayOperations(backend: TrustBackend | undefined): readonly Operation[] {
  return [
    operation({
      id: "relays",
      needs: "operator:read",
      method: "GET",
      path,
      summary: "Shows which nodes are relays, and which may be. Only on a server's local socket.",
      answers,
      handle: async (call) => json(call, await known(backend).relays()),
    }),
    operation({
      id: "restrictRelays",
      needs: "operator:write",
      method: "PUT",
      path,
      summary:
        "Allows only these nodes to be relays, effective immediately. Only on a server's local socket.",
      body: z.strictObject({
        allowed: z.array(z.string().min(1).max(255)).max(wireguardLimits.relaysAllowedMax),
      }),
      answers,
      handle: async (call, { body }) => json(call, await known(backend).allowRelays(body.allowed)),
    }),
    operation({
      id: "allowAllRelays",
      needs: "operator:write",
      method: "DELETE",
      path,
      summary: "Allows every node to be a relay. Only on a server's local socket.",
      answers,
      handle: async (call) => json(call, await known(backend).allowRelays(undefined)),
    }),
  ];
}
