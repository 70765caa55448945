/** Writes the use or the maximum of a tenant's quota, in its unit. */
import type { QuotaName } from "../../base/tenancy/index.ts";
import { formatNumber } from "../../base/text/index.ts";

export function quotaAmount(quota: QuotaName, amount: number): string {
  if (quota !== "keyBytes") return formatNumber(amount);
  if (amount < 1024) return `${amount} B`;
  const [unit, size] = amount < 1024 ** 2 ? ["KiB", 1024] : ["MiB", 1024 ** 2];
  return `${Number((amount / size).toFixed(1))} ${unit}`;
}
