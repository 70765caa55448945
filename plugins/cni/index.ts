/** The CNI plugin: the protocol, the agent's socket, the binary that runtimes start, and its installation. */
export type { CniAnswer } from "./answer.ts";
export { delegatedPools, isNodeGateway } from "./delegated.ts";
export { isTemporary } from "./failure.ts";
export { attempt, type InstallAction, installCni, uninstallCni } from "./install.ts";
export { listsBefore } from "./list-names.ts";
export { CniPlugin } from "./plugin.ts";
export { CniServer, type CniServerLimits, cniServerLimits } from "./server.ts";
export { buildShim, failureTexts, isShim } from "./shim/index.ts";
