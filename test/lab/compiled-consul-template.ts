/** consul-template, which neither Debian nor conda-forge has. It is compiled from its Go module. */
import { installedWithGo } from "./compiled-go.ts";

export const compiledConsulTemplate = installedWithGo("consul-template", [
  "github.com/hashicorp/consul-template@v0.41.1",
]);
