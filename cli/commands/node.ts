/** `heddle node forget | revoke`. */

import { shellWord } from "../../base/text/index.ts";
import { connect, connectServer } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";

export async function forget(
  name: string,
  options: RemoteOptions & { readonly force?: boolean },
): Promise<void> {
  await connect(options).forgetNode(name, { force: options.force ?? false });
  const when = options.force
    ? "its addresses are free"
    : "any addresses that it still has are freed when its lease expires";
  print(
    options,
    { forgotten: name },
    () =>
      `removed node ${name}: ${when}\nThis ends no certificate; to keep the machine out, run \`heddle node revoke ${shellWord(name)}\` on a server's host, unless you have done so.`,
  );
}

export async function revoke(name: string, options: RemoteOptions): Promise<void> {
  await connectServer(options).revokeNode(name);
  print(
    options,
    { revoked: name },
    () =>
      `revoked the certificates of node ${name}; to admit it again, create a token with \`heddle token create --node ${shellWord(name)}\`
Its machine can still use unencrypted networks until your firewalls block it, and any ACL token or general join token that it has.`,
  );
}
