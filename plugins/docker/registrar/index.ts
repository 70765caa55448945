/** Containers of a Docker Engine as services and names of this node. */

export { DockerLabels } from "./docker-labels.ts";
export type { Attachment, ContainerFacts } from "./facts.ts";
export { type RegistrarLimits, registrarLimits } from "./limits.ts";
export { Registrar } from "./registrar.ts";
