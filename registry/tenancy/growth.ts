/** The most that one request can add to the quotas of tenants. quota-turns.ts decides by it which requests may overlap. */
import type { CheckRecord, ServiceRecord } from "../model.ts";

export interface Growth {
  /** These count for the tenants that own their names, whoever writes them. */
  readonly keys?: readonly { readonly key: string; readonly value: Uint8Array }[];
  readonly services?: readonly ServiceRecord[];
  /** The owner of the members below. Without one, they count for nobody. */
  readonly tenant?: string | undefined;
  readonly checks?: readonly Pick<CheckRecord, "node" | "id">[];
  readonly sessions?: number;
  readonly queries?: number;
  readonly policies?: number;
  readonly peers?: number;
}
