/** The functions with which commands prepare a host for a move, and check that it may leave one. */
import { refusal } from "../refusals.ts";
import { MoveFiles } from "./move-files.ts";

export { type ExaminedConsul, examineConsul } from "./examine-consul.ts";
export { followSettings, takenPorts } from "./follow-settings.ts";
export { type FollowedSettings, MoveFiles } from "./move-files.ts";

/** Without its redirect, the clients of a switched host would reach the outdated Consul. @throws MOVE_REFUSED */
export function assertMayEndRedirect(dataDir: string): void {
  if (new MoveFiles(dataDir).progress().stage !== "beside")
    throw refusal(
      "remove the redirect of Consul's ports: the site has switched to Heddle, so clients would reach an outdated Consul",
      "first run `heddle consul switch --back` or `heddle consul finish`; on a host that has left the fabric, disable Consul and run `heddle down --purge --force`",
    );
}
