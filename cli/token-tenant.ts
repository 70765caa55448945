/** The tenant of a command's token, for defaults that differ from the operator's. */
import type { ApiClient, RightsAnswer } from "../api/index.ts";
import { isFabricError } from "../base/errors/index.ts";

/** Returns undefined after a failure too. The command's next request reports it, and servers refuse a wrong default. */
export async function tenantOfToken(client: Pick<ApiClient, "json">): Promise<string | undefined> {
  try {
    const { tenant, narrowed } = await client.json<RightsAnswer>("GET", "/v1/heddle/acl/rights");
    return narrowed?.tenant ?? tenant;
  } catch (error) {
    if (!isFabricError(error)) throw error;
    return undefined;
  }
}
