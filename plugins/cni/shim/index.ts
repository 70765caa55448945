/** The plugin binary that container runtimes start. */
export { requestBytesMax } from "./program.ts";
export { buildShim, failureTexts, isShim } from "./shim.ts";
