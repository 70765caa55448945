/** The quotas of a declared tenant. A file can write them as the API does, or as `heddle tenant update` does. */
import * as z from "zod";
import { type QuotaName, quotaNames, type TenantRecord, tenantQuotas } from "../../../base/tenancy/index.ts";
import { parseQuantity } from "../../../base/text/index.ts";

const wholeNumber = "expected a whole number";
const sizeAdvice = "expected a number of bytes, or a size such as 64MiB";

const amount = z.int(wholeNumber).min(0, wholeNumber);
const size = z
  .union([z.int().min(0, sizeAdvice), z.string()], sizeAdvice)
  .transform((given) => (typeof given === "string" ? parseQuantity(given, "size") : given))
  .pipe(z.number(sizeAdvice));

const spellingsOf = (quota: QuotaName) => [...new Set([quota, tenantQuotas[quota].flag])];

export const declaredQuotas = z
  .strictObject(
    Object.fromEntries(
      quotaNames.flatMap((quota) =>
        spellingsOf(quota).map((name) => [name, (quota === "keyBytes" ? size : amount).exactOptional()]),
      ),
    ),
    {
      error: (issue) =>
        issue.code === "unrecognized_keys"
          ? `there is no quota ${JSON.stringify(issue.keys[0])}; use ${quotaNames.join(", ")}`
          : undefined,
    },
  )
  .transform((given, context): TenantRecord["quotas"] =>
    Object.fromEntries(
      quotaNames.flatMap((quota) => {
        const names = spellingsOf(quota).filter((name) => name in given);
        if (names.length > 1) context.addIssue(`${names.join(" and ")} are the same quota; remove one`);
        return names.map((name) => [quota, given[name]]);
      }),
    ),
  );
