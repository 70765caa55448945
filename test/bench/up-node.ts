/** A whole node for a measurement: `heddle up` as users start it, with the CNI plugin installed for one network. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openStore, type Store } from "../../store/index.ts";
import { Background, ready, runAsync } from "../lab/command.ts";
import { projectRoot } from "../rules/source-files.ts";
import { requireSandbox } from "../world.ts";

export interface UpNode {
  readonly pid: number;
  readonly binDir: string;
  /** Stops the node for the change, and starts it again. */
  changeStore(change: (store: Store) => Promise<void>): Promise<void>;
  stop(): Promise<void>;
}

/** @param within a command that runs `heddle up` in its own process, such as `nsenter` or `env` */
export async function startUpNode(
  network: string,
  pools: readonly string[],
  within: readonly string[] = [],
): Promise<UpNode> {
  requireSandbox();
  const directory = mkdtempSync(join(tmpdir(), "heddle-bench-up-"));
  const heddle = join(projectRoot, "cli/heddle");
  const runDir = join(directory, "run");
  const binDir = join(directory, "bin");
  const confDir = join(directory, "net.d");
  const dataDir = join(directory, "data");
  const start = async () => {
    const started = new Background([
      ...within,
      heddle,
      "up",
      "--run-dir",
      runDir,
      "--data-dir",
      dataDir,
      "--json",
    ]);
    await ready(started, 120_000);
    return started;
  };
  let node = await start();
  for (const args of [
    ["network", "create", network, "--pool", ...pools],
    ["cni", "install", "--network", network, "--bin-dir", binDir, "--conf-dir", confDir],
  ]) {
    const { status, stderr } = await runAsync([heddle, ...args, "--run-dir", runDir]);
    if (status !== 0) throw new Error(`heddle ${args.join(" ")}: ${stderr}`);
  }
  return {
    get pid() {
      return node.pid;
    },
    binDir,
    async changeStore(change) {
      await node.stop();
      const store = await openStore(`sqlite:${join(dataDir, "store.sqlite")}`);
      await change(store).finally(() => store.close());
      node = await start();
    },
    stop: async () => {
      await node.stop();
      rmSync(directory, { recursive: true });
    },
  };
}
