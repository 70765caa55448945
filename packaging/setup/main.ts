/**
 * `node packaging/setup/main.ts run|demo|test|bench`: installs the programs that the purpose needs, and makes the bundle that
 * `cli/heddle` runs.
 */

import { join } from "node:path";
import { messageOf } from "../../base/errors/index.ts";
import { bundle } from "../../cli/bundle/build.ts";
import { serverAlone } from "../../cli/privileges.ts";
import { checkCapabilities } from "../../kernel/capabilities.ts";
import { installFor } from "./packages.ts";

const purpose = process.argv[2] ?? "test";
if (purpose !== "run" && purpose !== "demo" && purpose !== "test" && purpose !== "bench") {
  process.stderr.write(`set up ${JSON.stringify(purpose)}: expected run, demo, test or bench\n`);
  process.exit(2);
}
try {
  if (purpose === "run") checkCapabilities("start Heddle", serverAlone("cli/heddle"));
  installFor(purpose);
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exit(1);
}
await bundle(join(import.meta.dirname, "..", "..")).catch((error: unknown) => {
  process.stderr.write(`bundle Heddle: ${messageOf(error)}; it runs from its sources, and starts slower\n`);
});
