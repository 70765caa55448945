/** Public API of the HTTP listener. */
export { type HttpAddress, HttpServer } from "./http-server.ts";
export { defaultHttpLimits, type HttpLimits } from "./limits.ts";
