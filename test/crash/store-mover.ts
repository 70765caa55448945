/**
 * A process that moves a store under writes, and kills itself after one step of the move. It prints each acknowledged key.
 * Usage: `node store-mover.ts PATH ETCD_SPEC PREFIX STEP`.
 */
import { writeSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { MovableStore, SqliteStore } from "../../store/index.ts";

const [path = "", spec = "", prefix = "", last] = process.argv.slice(2);
const onStep = (step: string) => {
  if (step === last) process.kill(process.pid, "SIGKILL");
};
const store = new MovableStore(await SqliteStore.open(path), { onStep });

async function write(): Promise<void> {
  for (let index = 0; index < 100_000; index++) {
    const key = `written/${index}`;
    await store.txn({ success: [{ op: "put", key, value: Buffer.from(key) }] });
    writeSync(1, `${key}\n`);
  }
}

void write();
await setTimeout(20);
await store.moveTo({ spec, access: { prefix } });
