/** The row `containers` of `heddle status`, which appears while running containers lack an interface. */
import { type ComponentStatus, problemRows } from "../../../api/index.ts";
import { count, someOf } from "../../../base/text/index.ts";

const cause = "as the node lost its data directory or its node lease";

export const cutOffWarning = `removed the interface of a running container, ${cause}; recreate the container`;

export function cutOffComponents(endpoints: readonly string[]): ComponentStatus[] {
  if (endpoints.length === 0) return [];
  const removed = `removed ${count(endpoints.length, "interface")} (${someOf(endpoints)})`;
  const fix = "recreate each container that `heddle status --json` lists";
  return problemRows("containers", [{ code: "containers-cut-off", summary: `${removed}, ${cause}`, fix }], {
    endpoints,
  });
}
