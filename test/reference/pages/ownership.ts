/** docs/reference/ownership.md: the table of features/tenants/ownership.ts. */
import { ownedKinds } from "../../../features/tenants/ownership.ts";
import { document, table } from "../markdown.ts";

export function page(): string {
  return document("Ownership", "the table in the code", [
    "This table lists everything that [tenants](../guides/tenants.md) share or can name. A thing without a tenant belongs to the operator, who also sees all others. " +
      "The last column says what happens when the tenant is removed, or gives the thing up.",
    table(
      ["what", "owner", "seen by", "when its owner goes"],
      ownedKinds.map(({ what, owner, seenBy, atEnd }) => [what, owner, seenBy, atEnd]),
    ),
  ]);
}
