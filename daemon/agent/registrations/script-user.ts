/** The user who runs the programs of checks. The owner of the definition files chooses these programs, and must not become root by that. */
import { statSync } from "node:fs";

/** Returns undefined for the agent's own user. */
export function scriptUserOf(
  chosen: string | undefined,
  servicesDir: string | undefined,
): string | undefined {
  const owner = () => servicesDir && statSync(servicesDir, { throwIfNoEntry: false })?.uid.toString();
  const user = chosen ?? owner();
  return !user || ["root", "0", String(process.getuid?.())].includes(user) ? undefined : user;
}
