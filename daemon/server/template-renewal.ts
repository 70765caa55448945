/** The fix for every problem of a machine template, which the status and the commands share. */
import { shellWord } from "../../base/text/index.ts";

/** `token` is the ID. */
export function templateRenewal({
  token,
  tenant,
}: {
  readonly token: string;
  readonly tenant?: string;
}): string {
  const option = tenant ? ` --tenant ${shellWord(tenant)}` : "";
  return `put a token from \`heddle token create --ephemeral${option}\` into the machine template, and run \`heddle token rm ${shellWord(token)}\` when the machines with the old token are gone`;
}
