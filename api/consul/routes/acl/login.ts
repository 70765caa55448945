/**
 * A login exchanges the bearer token of an identity provider for an ACL token; a logout deletes that token.
 *
 * Always holds: nothing is written unless the bearer token is valid and a binding rule applies to it.
 */

import { FabricError } from "../../../../base/errors/index.ts";
import { noteLimited, Shares } from "../../../../base/queue/index.ts";
import type { AuthMethodEntry } from "../../../../registry/index.ts";
import { secretOf } from "../../../access/access.ts";
import { boundGrants } from "../../../access/login/bindings.ts";
import { tokenName } from "../../../access/login/token-name.ts";
import { loginDenied, loginLimits } from "../../../access/login/verifier.ts";
import { verifierOf } from "../../../access/login/verifiers.ts";
import { sourceOf } from "../../../http/request-client.ts";
import type { Route } from "../../../http/route.ts";
import { tokenJson } from "../../json/acl-json.ts";
import { type AclContext, withoutRights } from "./handlers.ts";

/** Counted per method, so that a provider that hangs does not block logins with the others. */
const inFlight = new WeakMap<AuthMethodEntry, Shares>();

export function loginRoutes(context: AclContext): Route[] {
  const { reads: acl, writer, rights } = context.acl;

  const identify = async (method: AuthMethodEntry, bearerToken: string, client: string) => {
    if (bearerToken === "" || Buffer.byteLength(bearerToken) > loginLimits.bearerBytesMax)
      throw loginDenied("the BearerToken is missing or too long");
    const logins =
      inFlight.get(method) ??
      new Shares({ max: loginLimits.loginsInFlightMax, onLimited: noteLimited(context.clock, "logins") });
    inFlight.set(method, logins);
    if (!logins.enter(client))
      throw new FabricError("REGISTRY_LIMIT", "log in: too many logins are in progress; try again");
    try {
      return await (await verifierOf(method)).verify(bearerToken, context.clock.wallMs());
    } finally {
      logins.leave(client);
    }
  };

  const login = withoutRights(context, async ({ request }, body) => {
    const name = body.text("authmethod") ?? "";
    const meta = JSON.stringify(body.textMap("meta") ?? {});
    const method = acl.authMethods.find(name);
    if (!method)
      throw new FabricError(
        "REGISTRY_PERMISSION_DENIED",
        `ACL not found: auth method ${JSON.stringify(name.slice(0, 128))} not found`,
      );
    // This route verifies no token, so only the address tells clients apart.
    const client = sourceOf(request);
    const identity = await identify(method, body.text("bearertoken")?.trim() ?? "", client);
    const assertUnchanged = () => {
      if (acl.authMethods.get(method.id) !== method)
        throw new FabricError("REGISTRY_CONTENDED", "log in: the auth method has just changed; try again");
    };
    const grants = await boundGrants(acl, method, identity, context.registry.datacenter).finally(
      assertUnchanged,
    );
    const displayName = tokenName(method, identity);
    const token = await writer.createToken({
      ...grants,
      ...(displayName && { displayName }),
      description: `token created via login${meta === "{}" ? "" : `: ${meta}`}`,
      local: method.tokenLocality !== "global",
      authMethod: method.id,
      ...(method.tokenTtlMs > 0 && { ttlMs: method.tokenTtlMs }),
    });
    return tokenJson(acl, token, true);
  });

  const logout = withoutRights(context, async ({ request, query }) => {
    const token = rights.tokenOf(secretOf(request, query));
    if (token.authMethod === undefined) throw loginDenied("token wasn't created via login");
    await writer.deleteToken(token);
    return true;
  });

  return [
    { path: "/v1/acl/login", methods: { POST: login }, ignoresToken: true },
    { path: "/v1/acl/logout", methods: { POST: logout } },
  ];
}
