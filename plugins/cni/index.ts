/** The CNI plugin: the protocol, the agent's socket, the binary that runtimes start, and its installation. */
export { type CniAnswer, cniErrorNumbers } from "./answer.ts";
export { delegatedPools } from "./delegated.ts";
export { isTemporary } from "./failure.ts";
export { attempt, type CniInstallOptions, type InstallAction, installCni, uninstallCni } from "./install.ts";
export { type ForeignList, listsBefore } from "./list-names.ts";
export { type AnsweredCall, CniPlugin, type CniPluginOptions } from "./plugin.ts";
export { CniServer, type CniServerLimits, type CniServerOptions, cniServerLimits } from "./server.ts";
export { buildShim, failureTexts, isShim, type ShimOptions } from "./shim/index.ts";
export { cniVersions } from "./version.ts";
