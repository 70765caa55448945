/**
 * Lets the agent of `heddle up` reach the other servers when its own cannot start. That agent joins through a socket, so it
 * has neither a certificate nor a list of servers. Its server therefore keeps both ready in a directory of their own.
 *
 * The certificate is not recorded in the store until the agent renews it, so a rotation of the CA never waits for it. Like any
 * other, it ends after a day, or when the node is revoked.
 *
 * Cost: one comparison per `spareCheckMs`, and one signature per `spareRenewMs`.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod";
import { Runner } from "../base/clock/index.ts";
import { readText, writeWhole } from "../base/files/index.ts";
import { createKeyPair, isSocket, saveIdentity } from "../control/index.ts";
import { type AgentPart, agentPart } from "./agent/agent-part.ts";
import { connectionPart } from "./agent/connection/part.ts";
import { learningLimits } from "./process/limits.ts";
import type { AgentOptions } from "./process/options.ts";
import { readReport } from "./process/status/shares.ts";
import type { LocalServer } from "./server/local-server.ts";
import { spareDirectory } from "./server/replication/join-record.ts";

const serversShape = z.array(z.string()).min(1);
const serversPath = (dataDir: string) => join(spareDirectory(dataDir), "servers.json");

/** Returns the options with which an agent joins through the other servers; none if it has no spare access. */
export function spareAccess(dataDir: string): Partial<AgentOptions> {
  const path = serversPath(dataDir);
  const servers = existsSync(path) ? readReport(serversShape, readText("", path)) : undefined;
  return servers ? { servers, learnsServers: false, identityDirectory: spareDirectory(dataDir) } : {};
}

export function spareAccessPart(server: () => Promise<LocalServer>): AgentPart {
  return agentPart({
    name: "spare access",
    needs: { connection: connectionPart },
    open: ({ options: { dataDir, insecure }, clock, teardown }, { connection }) => ({
      serve() {
        const { client } = connection;
        let kept: { readonly facts: string; readonly atMs: number } | undefined;
        const pass = async () => {
          const { certificates, replication } = await server();
          if (!replication.member) return rmSync(spareDirectory(dataDir), { recursive: true, force: true });
          const servers = connection.fabricServers().filter((address) => !isSocket(address));
          if (servers.length === 0 || !client.state.connected) return;
          const facts = JSON.stringify(servers.toSorted());
          const atMs = clock.wallMs();
          if (kept?.facts === facts && Math.abs(atMs - kept.atMs) < learningLimits.spareRenewMs) return;
          if (!kept) teardown.add("spare authority", certificates.authorities.onChange(outdate));
          kept = { facts, atMs };
          try {
            const { key, request } = await createKeyPair();
            const issued = await certificates.issueUnrecorded(client.node.name, request);
            await saveIdentity(spareDirectory(dataDir), { ...issued, key });
            writeWhole(serversPath(dataDir), facts, 0o600);
          } catch (error) {
            outdate();
            throw error;
          }
        };
        const outdate = () => {
          kept &&= { ...kept, facts: "" };
        };
        if (insecure) return;
        const runner = new Runner({
          action: "keep the agent's access to the other servers",
          clock,
          intervalMs: learningLimits.spareCheckMs,
          pass,
        });
        teardown.add("spare access", () => runner.close());
        runner.request();
      },
    }),
  });
}
