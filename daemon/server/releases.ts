/** The server's row `releases`. */
import type { ComponentStatus } from "../../api/index.ts";
import type { RegistryReads } from "../../registry/index.ts";
import { releaseComponent } from "../process/release-component.ts";

export function serverReleaseComponents(registry: RegistryReads): readonly ComponentStatus[] {
  return [releaseComponent(registry.servers(), registry.nodes())];
}
