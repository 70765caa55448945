/** The declarations of the first rights, and of those that an upgrade closes. */
import { fabricSettings } from "../../base/tenancy/index.ts";

export const declared = {
  keys: { [fabricSettings]: ["open-access/"] },
};
