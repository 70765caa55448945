/** How the CPU time of `heddle up` grows with its containers and networks. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { run, waitFor } from "../../lab/command.ts";
import { serverCore } from "../kv-servers.ts";
import type { BenchRow } from "../result.ts";
import { startUpNode } from "../up-node.ts";
import { ask, repeat } from "./clients.ts";
import { cpuMsOf, growthRow, withDaemon } from "./daemon.ts";

/** Adds containers through the CNI plugin, one after another. */
export async function measureContainers(): Promise<BenchRow[]> {
  const node = await startUpNode("bench", ["10.92.0.0/16"]);
  const input = JSON.stringify({ cniVersion: "1.0.0", name: "bench", type: "heddle" });
  const cni = (command: string, id: string) => {
    const env = {
      CNI_COMMAND: command,
      CNI_CONTAINERID: id,
      CNI_NETNS: `/run/netns/${id}`,
      CNI_IFNAME: "eth0",
      CNI_PATH: node.binDir,
    };
    execFileSync(join(node.binDir, "heddle"), { env, input, timeout: 30_000 });
  };
  const cpuMsAt = async (containers: number) => {
    const ids = Array.from({ length: containers }, (_, at) => `scale${at}`);
    const namespaces = (verb: string) =>
      execFileSync("ip", ["-batch", "-"], { input: ids.map((id) => `netns ${verb} ${id}\n`).join("") });
    namespaces("add");
    const ms = await cpuMsOf(node.pid, async () => {
      for (const id of ids) cni("ADD", id);
    });
    for (const id of ids) cni("DEL", id);
    namespaces("delete");
    await waitFor(
      "the end of all links",
      () => !/ hd[0-9a-f]{12}@/.test(run(["ip", "-o", "link"])) || undefined,
      60_000,
    );
    return ms;
  };
  try {
    run(["taskset", "--all-tasks", "--cpu-list", "--pid", serverCore, String(node.pid)]);
    return [await growthRow("containers", 50, cpuMsAt)];
  } finally {
    await node.stop();
  }
}

/** Creates networks, sixteen at a time. */
export function measureNetworks(): Promise<BenchRow[]> {
  const create = (at: number) =>
    ask("POST", "/v1/heddle/networks", {
      name: `n${at}`,
      pools: [{ cidr: `10.${100 + (at >> 4)}.${(at & 15) * 16}.0/20` }],
    });
  // Without ACLs, the TCP port creates no network.
  return withDaemon(["up", "--no-docker", "--default-pool", "none", "--acl", "allow"], async (pid) => {
    let created = 0;
    const cpuMsAt = async (networks: number) => {
      await repeat(created, 1, (at) => ask("DELETE", `/v1/heddle/networks/n${at}?force`));
      created = networks;
      return cpuMsOf(pid, () => repeat(networks, 16, create));
    };
    return [await growthRow("networks", 50, cpuMsAt)];
  });
}
