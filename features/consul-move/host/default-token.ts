/** The token that this host's Consul agent gives to requests without one. Consul hides it among its settings, but shows it to such a request. */
import { FabricError } from "../../../base/errors/index.ts";
import { parseJson } from "../../../base/text/index.ts";
import { anonymousSecret } from "../../../registry/index.ts";
import type { ConsulApi } from "../consul-api.ts";

/** Stands for a default token that Consul does not know, and that therefore allows nothing. */
const unknownSecret = "unknown-to-consul";

/** Returns its secret. @throws MOVE_CONSUL_UNREACHABLE, MOVE_REQUEST_REFUSED */
export async function readDefaultToken(consul: ConsulApi): Promise<string> {
  const ask = (path: string) => consul.request("GET", path, undefined, "");
  const self = await ask("/v1/acl/token/self");
  const { SecretID } = Object(parseJson(self.text));
  if (typeof SecretID === "string") return SecretID;
  // That route refuses both a missing token and an unknown one.
  const { status, text } = self.status === 403 ? await ask("/v1/session/node/-?stale") : self;
  if (status === 200) return anonymousSecret;
  if (status === 403) return unknownSecret;
  throw new FabricError("MOVE_REQUEST_REFUSED", `ask Consul for its default token: ${text.slice(0, 200)}`, {
    fix: "try again when Consul has a leader",
  });
}
