/** `/v1/heddle/encryption`: whether nodes encrypt between public addresses. */
import * as z from "zod";
import { json, models, type Operation, operation } from "../../api/index.ts";

const encryption = z
  .strictObject({
    setting: z
      .enum(["on", "off", "unset"])
      .describe(
        "`unset`: an earlier release created the fabric, and its nodes do not encrypt until the upgrade is finished.",
      ),
    earlierNodes: z.array(z.string()).describe("Always empty. The commands of release 0.10.0 read it."),
  })
  .register(models, { id: "Encryption" });

export type Encryption = z.infer<typeof encryption>;

export interface EncryptionBackend {
  read(): Promise<Encryption>;
  write(setting: "on" | "off"): Promise<Encryption>;
}

const path = "/v1/heddle/encryption";
const answers = { 200: { description: "The setting.", schema: encryption } };

export function encryptionOperations(backend: EncryptionBackend): readonly Operation[] {
  return [
    operation({
      id: "encryption",
      needs: "operator:read",
      method: "GET",
      path,
      summary: "Shows whether nodes that reach each other only by public addresses must use WireGuard.",
      answers,
      handle: async (call) => json(call, await backend.read()),
    }),
    operation({
      id: "setEncryption",
      needs: "operator:write",
      method: "PUT",
      path,
      summary:
        "Turns encryption between public addresses on or off. Connections survive the change if WireGuard passes.",
      body: z.strictObject({ setting: z.enum(["on", "off"]) }),
      answers,
      handle: async (call, { body }) => json(call, await backend.write(body.setting)),
    }),
  ];
}
