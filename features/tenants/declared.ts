/** The declarations of tenants. */
import type { ErrorDeclarations } from "../../base/errors/index.ts";
import type { ProblemDeclarations } from "../../base/problems/index.ts";

export const declared = {
  problems: {
    /** The fabric has tenants, but its ACLs no longer deny by default. */
    "tenants-unprotected": {},
    /** A network belongs to a tenant that the store does not have, as after the restore of an older backup. */
    "tenant-lost": {},
    /** A token or role of a tenant has a policy that grants more than a tenant can have. These rules have no effect. */
    "tenant-policy-without-effect": { forOwner: {} },
  } satisfies ProblemDeclarations,
  errors: {
    /**
     * A tenant of this name exists.
     * Fix: Choose another name, or change the tenant with `heddle tenant update`.
     */
    TENANT_EXISTS: { http: 409 },
    /**
     * The name of a tenant, or a setting of its network, is not valid, or the fabric does not enforce ACLs.
     * Fix: Correct what the message names.
     */
    TENANT_INVALID: { http: 400, exit: 2 },
    /**
     * Keys, services or other entries already have the prefix of the new tenant. Nothing was changed.
     * Fix: Choose another name, or hand them to the tenant with `--adopt`.
     */
    TENANT_NAMES_TAKEN: { http: 409 },
    /**
     * No valid token of the tenant has this ID.
     * Fix: List the tokens with `heddle tenant token ls`.
     */
    TENANT_TOKEN_NOT_FOUND: { http: 404, exit: 4 },
    /**
     * The request's token may not create a token, or may not revoke this one.
     * Fix: Use the token that the message names, or ask the operator.
     */
    TENANT_TOKEN_REFUSED: { http: 403 },
  } satisfies ErrorDeclarations,
};
