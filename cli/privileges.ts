/** Refuses commands that lack their privileges, and names what works without them. */
import { FabricError } from "../base/errors/index.ts";
import { checkCapabilities } from "../kernel/index.ts";
import { invocation } from "./invocation.ts";

/** For commands that change both system files and the network. @throws CLI_PERMISSION, KERNEL_PERMISSION */
export function checkRoot(operation: string, alternative: string): void {
  if (process.getuid?.() !== 0)
    throw new FabricError(
      "CLI_PERMISSION",
      `${operation}: root privileges are missing; run the command as root. Without these privileges, ${alternative}`,
    );
  checkCapabilities(operation, alternative);
}

/** Returns the alternative to an agent. */
export function serverAlone(heddle = invocation()): string {
  return `\`${heddle} server --data-dir ~/heddle --run-dir ~/heddle/run\` serves the catalog and the keys over HTTP, but neither containers nor DNS`;
}
