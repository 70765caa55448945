/**
 * A Consul HTTP API for tests, on loopback of the test's network namespace: our own, `heddle server` over sqlite, or that of
 * the program that `HEDDLE_TEST_CONSUL` names.
 */
import { cpSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Consul from "consul";
import { requireSandbox } from "../world.ts";
import { Background, run, waitFor } from "./command.ts";
import { heddleCommand } from "./heddle.ts";

const program = process.env["HEDDLE_TEST_CONSUL"];
const port = 8500;

export interface ConsulApiServer {
  /** `HOST:PORT` */
  readonly address: string;
  readonly client: Consul;
  /** `kill -9`. */
  stop(): Promise<void>;
  /** Restarts the server on its existing data. */
  start(): Promise<void>;
  /** Returns a function that restores the current state. */
  backUp(): Promise<() => Promise<void>>;
  dispose(): Promise<void>;
}

export async function consulApiServer(): Promise<ConsulApiServer> {
  requireSandbox();
  const directory = mkdtempSync(join(tmpdir(), "heddle-consul-"));
  const data = join(directory, "data");
  const backup = join(directory, "backup");
  mkdirSync(data);
  const client = new Consul({ host: "127.0.0.1", port });
  const command = program === undefined ? heddle(data, join(directory, "run")) : consul(program, data);
  let server: Background | undefined;
  const start = async () => {
    const started = new Background(command);
    server = started;
    await waitFor("the API to have a leader", async () => {
      if (!started.running) throw new Error(started.stderr + started.stdout);
      return (await client.status.leader()) !== "" && (await client.kv.set("ready", ""));
    });
  };
  const stop = async () => server?.killHard();
  await start();
  return {
    address: `127.0.0.1:${port}`,
    client,
    stop,
    start,
    backUp: async () => {
      if (program !== undefined) {
        run([program, "snapshot", "save", backup]);
        return async () => void run([program, "snapshot", "restore", backup]);
      }
      await stop();
      cpSync(data, backup, { recursive: true });
      await start();
      return async () => {
        await stop();
        rmSync(data, { recursive: true });
        cpSync(backup, data, { recursive: true });
        await start();
      };
    },
    dispose: async () => {
      await stop();
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

function heddle(dataDir: string, runDir: string): readonly string[] {
  const places = ["--data-dir", dataDir, "--run-dir", runDir, "--http", `127.0.0.1:${port}`];
  return heddleCommand("server", ...places);
}

/** A single server that is its own leader. */
function consul(path: string, dataDir: string): readonly string[] {
  const addresses = ["-bind=127.0.0.1", "-client=127.0.0.1", `-http-port=${port}`];
  return [path, "agent", "-server", "-bootstrap-expect=1", `-data-dir=${dataDir}`, ...addresses];
}
