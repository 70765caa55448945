/** Containers of a Docker Engine as services and names of this node. */
export { type RegistrarLimits, registrarLimits } from "./limits.ts";
export { Registrar } from "./registrar.ts";
