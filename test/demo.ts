/**
 * `npm run demo [-- --json]`: shows a real fabric of two hosts in a sandbox: a server and two agents, four containers
 * by CNI, VXLAN between them, a name with a health check, and a key. Exits with status 0 only if every step
 * succeeded.
 */

import { parseArgs } from "node:util";
import { messageOf } from "../base/errors/index.ts";
import { installFor, requireFor } from "../packaging/setup/packages.ts";
import { playDemo } from "./demo/play.ts";
import { insideSandbox, runInSandbox } from "./world.ts";

async function main(): Promise<number> {
  const { values } = parseArgs({ options: { json: { type: "boolean", default: false } } });
  if (!insideSandbox()) {
    installFor("demo");
    return runInSandbox([process.execPath, import.meta.filename, ...process.argv.slice(2)]);
  }
  requireFor("demo");
  return (await playDemo(values.json)) ? 0 : 1;
}

try {
  process.exitCode = await main();
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exitCode = 1;
}
