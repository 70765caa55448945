/**
 * Builds the program that packages contain. Runs after `npm install`, before packing, and on installation
 * from a git URL. With `--this-node`, the list of components names the running Node, as an image needs it.
 */
import "../cli/fit-node.cjs";

const { stage } = await import("./stage.ts");
const nodeVersion = process.argv.includes("--this-node") ? process.versions.node : undefined;
await stage(new URL("..", import.meta.url).pathname, nodeVersion);
