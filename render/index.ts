/** `heddle render`: turns services and keys into configuration files of other programs. */
export { authorTypes } from "./author-types.ts";
export { evaluate, type Files } from "./evaluate/evaluate.ts";
export { importModule } from "./evaluate/import-module.ts";
export { UserModule } from "./evaluate/user-module.ts";
export { renderLimits } from "./limits.ts";
export { type PublishCommands, publishFiles } from "./publish/publish-files.ts";
export { Renderer, type RendererOptions } from "./renderer.ts";
export { parseFrontends } from "./templates/frontend.ts";
export { haproxy } from "./templates/haproxy.ts";
export { nginx, publishNginx } from "./templates/nginx.ts";
