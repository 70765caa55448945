/**
 * `npm run demo [-- --json]`: shows a real fabric of two hosts in a sandbox: a server and two agents, four containers
 * by CNI, VXLAN between them, a name with a health check, and a key. Exits with status 0 only if every step
 * succeeded.
 *
 * `npm run demo -- --stay [--port PORT]`: keeps a larger fabric up, with a tenant, and its web page on this machine's loopback.
 */

import { parseArgs } from "node:util";
import { messageOf } from "../base/errors/index.ts";
import { installFor, requireFor } from "../packaging/setup/packages.ts";
import { playDemo } from "./demo/play.ts";
import { stayUp, withPage } from "./demo/stay.ts";
import { checkSandboxPrivileges, insideSandbox, runInSandbox } from "./world.ts";

const options = {
  json: { type: "boolean", default: false },
  stay: { type: "boolean", default: false },
  port: { type: "string", default: "8580" },
} as const;

async function main(): Promise<number> {
  const { json, stay, port } = parseArgs({ options }).values;
  checkSandboxPrivileges();
  const play = () => runInSandbox([process.execPath, import.meta.filename, ...process.argv.slice(2)]);
  if (stay) {
    const socket = process.env["HEDDLE_DEMO_SOCKET"];
    if (socket) return (await stayUp(port, socket)) ? 0 : 1;
    installFor("shop");
    return withPage(port, play);
  }
  if (!insideSandbox()) {
    installFor("demo");
    return play();
  }
  requireFor("demo");
  return (await playDemo(json)) ? 0 : 1;
}

try {
  process.exitCode = await main();
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exitCode = 1;
}
