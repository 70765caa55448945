/** Removes an unused unix socket: one without a listener was left by a terminated agent. */
import { lstatSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { type ErrorCode, FabricError } from "../../base/errors/index.ts";

/** @throws `code` when another process listens there or the path is not a socket */
export async function clearSocket(path: string, code: ErrorCode): Promise<void> {
  const stat = lstatSync(path, { throwIfNoEntry: false });
  if (!stat) return;
  if (!stat.isSocket()) {
    throw new FabricError(code, `listen at ${path}: the path exists and is not a socket; move the file away`);
  }
  const answered = await new Promise<boolean>((resolve) => {
    const probe = connect(path, () => {
      probe.destroy();
      resolve(true);
    });
    probe.on("error", () => resolve(false));
  });
  if (answered)
    throw new FabricError(code, `listen at ${path}: another agent uses the socket; stop it first`);
  rmSync(path, { force: true });
}
