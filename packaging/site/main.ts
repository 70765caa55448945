/** `npm run site`: builds the manual as a static web site. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { messageOf } from "../../base/errors/index.ts";
import { runTool } from "../run-tool.ts";
import { buildSite, prepareTools, root, toolsLock } from "./build.ts";

const usage = `npm run site [-- OPTION…]    build the manual as a web site, in dist/site

  --base PATH    the path below which the site will be served, such as /heddle; default: /
  --source URL   the repository, to which every page links
`;

function main(): void {
  const { values } = parseArgs({
    options: {
      base: { type: "string", default: "/" },
      source: { type: "string" },
      help: { type: "boolean", short: "h" },
    },
  });
  if (values.help) return void process.stdout.write(usage);
  if (!/^[\w./-]*$/.test(values.base))
    throw new Error(`read --base: ${values.base} is no path; give one such as /heddle, without the host`);
  const base = `/${values.base}/`.replace(/\/+/g, "/");
  const tools = join(root, "dist/site-tools");
  if (!isInstalled(tools)) {
    process.stderr.write("installing VitePress and Mermaid in dist/site-tools\n");
    const [program, ...args] = prepareTools(tools);
    runTool(program, args, "npm");
  }
  const output = join(root, "dist/site");
  buildSite(tools, output, base, values.source);
  process.stdout.write(`${output}\n`);
}

/** npm writes its hidden lock file last. */
function isInstalled(tools: string): boolean {
  return (
    existsSync(join(tools, "node_modules/.package-lock.json")) &&
    readFileSync(join(tools, "package-lock.json")).equals(readFileSync(toolsLock))
  );
}

try {
  main();
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exitCode = 1;
}
