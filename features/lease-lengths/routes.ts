/** `/v1/heddle/lease-lengths`: how long nodes work without a server. */
import * as z from "zod";
import { json, models, type Operation, operation } from "../../api/index.ts";
import type { LeaseLengths as Changes } from "../../ipam/index.ts";

const times = {
  lengthMs: z.int().describe("Time for which a node works without any server."),
  reclaimAfterMs: z.int().describe("Time until its blocks are free: the length and a safety margin."),
};

const leaseLengths = z
  .strictObject({
    ordinary: z.strictObject(times),
    ephemeral: z.strictObject(times),
    longerLeases: z
      .array(z.strictObject({ node: z.string(), ...times }))
      .describe(
        "Nodes whose current lease is longer than the setting, which applies from their next lease on.",
      ),
  })
  .register(models, { id: "LeaseLengths" });

export type LeaseLengths = z.infer<typeof leaseLengths>;

export interface LeaseLengthsBackend {
  read(): Promise<LeaseLengths>;
  /** @throws IPAM_LEASE_LENGTH_INVALID */
  write(changes: Changes): Promise<LeaseLengths>;
}

const path = "/v1/heddle/lease-lengths";
const answers = { 200: { description: "The lengths.", schema: leaseLengths } };

export function leaseLengthOperations(backend: LeaseLengthsBackend): readonly Operation[] {
  return [
    operation({
      id: "leaseLengths",
      needs: "operator:read",
      method: "GET",
      path,
      summary: "Shows how long ordinary and ephemeral nodes work without a server.",
      answers,
      handle: async (call) => json(call, await backend.read()),
    }),
    operation({
      id: "setLeaseLengths",
      needs: "operator:write",
      method: "PUT",
      path,
      summary: "Sets the length of node leases. A length that is left out stays as it is.",
      body: z.strictObject({ ordinaryMs: z.int().exactOptional(), ephemeralMs: z.int().exactOptional() }),
      answers,
      handle: async (call, { body }) => json(call, await backend.write(body)),
    }),
  ];
}
