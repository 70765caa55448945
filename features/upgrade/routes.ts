/** `/v1/heddle/upgrade`: the end of an upgrade. */
import * as z from "zod";
import { json, models, type Operation, operation } from "../../api/index.ts";
import { FabricError } from "../../base/errors/index.ts";

const upgrade = z
  .strictObject({
    state: z
      .enum(["unfinished", "migrating", "finished"])
      .describe("`migrating`: the level is raised, and the finish is running or was interrupted."),
    release: z.string().describe("The release that the fabric needs after the finish."),
    previous: z.string().describe("The release that works beside it until then."),
    oldHosts: z
      .array(
        z.strictObject({
          role: z.enum(["server", "node"]),
          name: z.string(),
          version: z.string().describe("The release that the host ran last; empty if it is unknown."),
          isRunning: z.boolean(),
        }),
      )
      .describe("The servers and nodes that are not upgraded."),
    obstacle: z.string().exactOptional().describe("The reason why a finish is refused now, with its fix."),
    changes: z.array(z.string()).describe("The migrations that a finish would carry out."),
    backupDirectory: z
      .string()
      .exactOptional()
      .describe("The server's data directory, if it outlasts the server's pod."),
  })
  .register(models, { id: "Upgrade" });

export type Upgrade = z.infer<typeof upgrade>;

export interface UpgradeBackend {
  plan(): Promise<Upgrade>;
  /** @throws DAEMON_UPGRADE_REFUSED */
  finish(): Promise<Upgrade>;
}

export function upgradeOperations(backend: UpgradeBackend, isOwnSocket: boolean): readonly Operation[] {
  const answers = { 200: { description: "The state of the upgrade.", schema: upgrade } };
  return [
    operation({
      id: "upgrade",
      needs: "operator:read",
      method: "GET",
      path: "/v1/heddle/upgrade",
      summary: "Shows whether the upgrade is finished, and what its finish would change.",
      answers,
      handle: async (call) => json(call, await backend.plan()),
    }),
    operation({
      id: "finishUpgrade",
      needs: "operator:write",
      method: "POST",
      path: "/v1/heddle/upgrade/finish",
      summary:
        "Raises the fabric's level and migrates the store. Save a complete backup first, which is the only way back. Only on a server's local socket.",
      answers,
      async handle(call) {
        if (isOwnSocket) return json(call, await backend.finish());
        throw new FabricError(
          "API_SOCKET_ONLY",
          "finish the upgrade: only a server's local socket allows this",
          {
            fix: "run the command as root on a server's host",
          },
        );
      },
    }),
  ];
}
