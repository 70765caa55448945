/** `/v1/acl/…`, if ACLs are enabled. */
import { json, type Route } from "../../../http/route.ts";
import { authMethodRoutes } from "./auth-methods.ts";
import type { AclContext } from "./handlers.ts";
import { loginRoutes } from "./login.ts";
import { policyRoutes, roleRoutes, templateRoutes } from "./policies.ts";
import { tokenRoutes } from "./tokens.ts";

const never = "0001-01-01T00:00:00Z";

/** Each datacenter has its own tokens, so the status is that of Consul's primary datacenter. */
const replication = {
  Enabled: false,
  Running: false,
  SourceDatacenter: "",
  ReplicationType: "",
  ReplicatedIndex: 0,
  ReplicatedRoleIndex: 0,
  ReplicatedTokenIndex: 0,
  LastSuccess: never,
  LastError: never,
  LastErrorMessage: "",
};

export function aclRoutes(context: AclContext): readonly Route[] {
  const groups = [tokenRoutes, policyRoutes, roleRoutes, templateRoutes, authMethodRoutes, loginRoutes];
  return [
    ...groups.flatMap((routesOf) => routesOf(context)),
    { path: "/v1/acl/replication", methods: { GET: (call) => json(call, replication) } },
  ];
}
