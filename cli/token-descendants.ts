/** A token that a tenant's token has created ends with its creator, so a command that deletes a token asks for these too. */
import { count } from "../base/text/index.ts";
import { listing, type Preview } from "./confirm.ts";

interface Token {
  readonly id: string;
  readonly creator?: string | undefined;
  readonly description: string;
}

export function revocationPreview(id: string, tokens: readonly Token[]): Preview {
  const byCreator = Map.groupBy(tokens, ({ creator }) => creator);
  const descendants = new Set(byCreator.get(id));
  for (const token of descendants) for (const each of byCreator.get(token.id) ?? []) descendants.add(each);
  const ended = [...descendants];
  const created = ended.length > 0 ? `, and ${count(ended.length, "token")} created with it:` : ".";
  return {
    action: `revoke token ${id}`,
    text: listing(
      `This revokes token ${id}${created}`,
      ended.map((each) => `${each.id}  ${each.description}`.trim()),
    ),
    facts: { tokens: [id, ...ended.map((each) => each.id)] },
    needsYes: ended.length > 0,
  };
}
