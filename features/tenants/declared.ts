/** The declarations of tenants. */
import type { ErrorDeclarations } from "../../base/errors/index.ts";
import type { Named, ProblemDeclarations } from "../../base/problems/index.ts";
import { shellWord, someOf } from "../../base/text/index.ts";

export const declared = {
  problems: {
    /** The fabric has tenants, but its ACLs no longer deny by default. */
    "tenants-unprotected": () => ({
      summary: "the fabric has tenants, but clients without a token may change everything",
      fix: "set `acl: deny` on all servers, and restart them",
    }),
    /** A network belongs to a tenant that the store does not have, as after the restore of an older backup. */
    "tenant-lost": ({ name }: Named<"name">) => ({
      summary: `tenant ${name} is missing in the store, so its tokens are refused; its networks stay closed to others`,
      fix: `run \`heddle tenant add ${shellWord(name)}\`, which lists what the tenant would get, and repeat it with --adopt`,
    }),
    /** A token or role of a tenant has a policy that grants more than a tenant can have. These rules have no effect. */
    "tenant-policy-without-effect": {
      forOwner: {},
      words: (facts: Named<"tenant" | "policy"> & { holders: readonly Named<"kind" | "id">[] }) => {
        const { tenant, policy, holders } = facts;
        const names = holders.slice(0, 2).map(({ kind, id }) => `${kind} ${id}`);
        const { kind = "", id = "" } = holders[0] ?? {};
        return {
          summary: `${policy} grants more than tenant ${tenant} can have, without effect on ${someOf(names, 2, holders.length)}`,
          fix: `the operator replaces it by a policy that only shares or restricts, with \`heddle acl ${shellWord(kind)} update ${shellWord(id)} --policy NAME\``,
        };
      },
    },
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
