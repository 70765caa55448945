/** Docker: the plugin that the engine calls, and the client of the engine's API. */
export * from "./driver/index.ts";
export * from "./engine/index.ts";
export * from "./engine-dns/index.ts";
export * from "./registrar/index.ts";
export * from "./restarter/index.ts";
