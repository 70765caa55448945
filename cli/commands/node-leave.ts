/**
 * `heddle node leave`: the agent leaves the fabric, then this command stops it. A unit of systemd is also disabled,
 * because its next start would try to join the fabric again.
 */
import { join } from "node:path";
import { ApiClient, type LeftNode } from "../../api/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { count } from "../../base/text/index.ts";
import { apiSockets, runningProcesses } from "../../daemon/index.ts";
import { print } from "../print.ts";
import { disableUnit, stopUnit, unitOf } from "../service-manager.ts";
import { someOf } from "./address-tables.ts";
import { stop } from "./down.ts";

interface LeaveOptions {
  readonly runDir: string;
  readonly force?: boolean;
  readonly json?: boolean;
}

export async function leave(options: LeaveOptions): Promise<void> {
  const { runDir, force } = options;
  const agentOf = () => runningProcesses(runDir).find(({ role }) => role !== "server");
  const agent = agentOf();
  if (!agent)
    throw new FabricError(
      "DAEMON_LEAVE_REFUSED",
      "leave the fabric: no agent runs here; start it, or run `heddle node forget NAME` on another host",
    );
  const unit = unitOf(agent.pid);
  const client = new ApiClient({ kind: "unix", path: join(runDir, apiSockets.agent) });
  const left = await client.json<LeftNode>("POST", `/v1/heddle/leave${force ? "?force" : ""}`);
  if (unit !== undefined) {
    disableUnit(unit);
    stopUnit(unit);
  }
  const running = agentOf();
  if (running) await stop(running);
  const hasServer = runningProcesses(runDir).length > 0;
  print(options, { ...left, ...(unit !== undefined && { unit }) }, () =>
    [
      `node ${left.node} has left the fabric and released ${count(left.blocks.length, "block")}`,
      ...(left.detached.length > 0 ? [`disconnected ${someOf(left.detached)}`] : []),
      unit === undefined ? "stopped the agent" : `stopped and disabled ${unit}`,
      `Heddle's interfaces, rules and journal are still on this host; remove them with \`heddle down --purge\`${hasServer ? ", which also stops the server here" : ""}`,
    ].join("\n"),
  );
}
