/** The interfaces to container engines: the endpoint service and the plugins that use it. */
export * from "./cni/index.ts";
export * from "./docker/index.ts";
export * from "./endpoint/index.ts";
export * from "./netavark/index.ts";
