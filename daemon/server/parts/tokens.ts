/**
 * The part that warns before a token of ephemeral nodes ends. Such a token is in a machine template, which only a person
 * can change, and without it no further machine joins.
 */
import { problemRows } from "../../../api/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { count, parseJson, shellWord } from "../../../base/text/index.ts";
import { ephemeralTokensPrefix, type TokenRecord } from "../../../control/index.ts";
import { PrefixMirror } from "../../../store/index.ts";
import { fabricStatusLimits } from "../../process/limits.ts";
import { nearEnd } from "../../process/status/near-end.ts";
import { serverPart } from "../server-part.ts";
import { storePart } from "./state.ts";

export const tokensPart = serverPart({
  name: "join tokens",
  needs: { storage: storePart },
  async open({ clock, teardown }, { storage }) {
    const tokens = await PrefixMirror.open(storage.store, ephemeralTokensPrefix, clock);
    teardown.add("join tokens", () => tokens.close());
    const problemsOf = (text: string) => {
      const token = parseJson(text) as TokenRecord | undefined;
      return token ? tokenProblems(token, clock.wallMs()) : [];
    };
    return { status: () => problemRows("join tokens", [...tokens.records.values()].flatMap(problemsOf)) };
  },
});

/** A token with a short lifetime or few uses was meant to end, and is no problem. */
export function tokenProblems(token: TokenRecord, nowMs: number): Problem[] {
  const { id, createdAtMs, expiresAtMs, usesLeft, uses = 0, tenant } = token;
  const option = tenant ? ` --tenant ${shellWord(tenant)}` : "";
  const { templateTokenMinMs, templateTokenUsesMin } = fabricStatusLimits;
  if (expiresAtMs - createdAtMs < templateTokenMinMs) return [];
  const isNearlyUsed = uses >= templateTokenUsesMin && usesLeft <= uses / 6;
  const byClock = nearEnd(token, nowMs);
  const end = byClock ?? (isNearlyUsed ? `has ${count(usesLeft, "use")} left` : undefined);
  if (end === undefined) return [];
  // A token works again when a wrong clock is corrected, but not after its removal.
  const condition = byClock ? "if this server's clock is right, " : "";
  return [
    {
      code: "join-token-expiring",
      subject: id,
      summary: `the token ${id} of ephemeral nodes ${end}`,
      fix: `${condition}put a token from \`heddle token create --ephemeral${option}\` into the machine template, then run \`heddle token rm ${shellWord(id)}\``,
    },
  ];
}
