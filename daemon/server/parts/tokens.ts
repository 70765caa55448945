/**
 * The part that warns before a token of ephemeral nodes ends, and when its line leads to no server. Such a token is in a
 * machine template, which only a person can change, and without it no further machine joins.
 */
import { problemRows, type ServerList } from "../../../api/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { parseJson } from "../../../base/text/index.ts";
import {
  addressesOfServer,
  ephemeralTokensPrefix,
  type ServerPlace,
  type TokenRecord,
} from "../../../control/index.ts";
import { PrefixMirror } from "../../../store/index.ts";
import { fabricStatusLimits } from "../../process/limits.ts";
import { nearEnd } from "../../process/status/near-end.ts";
import { serverPart } from "../server-part.ts";
import { storePart } from "./state.ts";
import { serverWatchPart } from "./watch.ts";

type Server = ServerPlace & { readonly id: string };
type Template = NonNullable<ServerList["templates"]>[number];

export const tokensPart = serverPart({
  name: "join tokens",
  needs: { storage: storePart, watch: serverWatchPart },
  async open({ clock, teardown }, { storage, watch }) {
    const tokens = await PrefixMirror.open(storage.store, ephemeralTokensPrefix, clock);
    teardown.add("join tokens", () => tokens.close());
    const records = () =>
      [...tokens.records.values()].flatMap((text) => (parseJson(text) as TokenRecord | undefined) ?? []);
    const templates = () => {
      const all = records();
      // Until this server has joined the roster, the roster lacks its addresses.
      return all.length > 0 && watch.roster.self
        ? templatesOf(all, watch.roster.advertised(), clock.wallMs())
        : [];
    };
    const problems = () => [
      ...records().flatMap((token) => tokenProblems(token, clock.wallMs())),
      ...templates().flatMap(templateProblems),
    ];
    // The subject is the tenant. Its machines try every server, so the problem of one server is enough.
    const shutOut = () => {
      const rows = watch.roster
        .list()
        .flatMap(({ rows = [] }) => rows.filter(({ code }) => code === "nodes-shut-out"));
      return [...Map.groupBy(rows, ({ subject }) => subject)].flatMap(([tenant, [row]]) =>
        row ? { ...row, tenant } : [],
      );
    };
    return {
      value: templates,
      status: () => problemRows("join tokens", problems()),
      tenantProblems: () => [...problems(), ...shutOut()],
    };
  },
});

/** Returns the valid tokens with the servers that their lines name. A missing server counts, because it may return. */
export function templatesOf(
  tokens: readonly TokenRecord[],
  servers: readonly Server[],
  nowMs: number,
): Template[] {
  return tokens.flatMap(({ id, tenant, expiresAtMs, servers: line }) => {
    if (nowMs >= expiresAtMs || line?.length === 0) return [];
    const named =
      line && servers.filter((server) => addressesOfServer(server).some((each) => line.includes(each)));
    return {
      token: id,
      ...(tenant !== undefined && { tenant }),
      ...(named && { servers: named.map((server) => server.id) }),
    };
  });
}

export function templateProblems(template: Template): Problem[] {
  if (template.servers?.length !== 0) return [];
  const { token: subject, tenant } = template;
  return [{ code: "join-token-serverless", subject, tenant, facts: template }];
}

/** A token with a short lifetime or few uses was meant to end, and is no problem. */
export function tokenProblems(token: TokenRecord, nowMs: number): Problem[] {
  const { id, createdAtMs, expiresAtMs, usesLeft, uses = 0 } = token;
  const { templateTokenMinMs, templateTokenUsesMin } = fabricStatusLimits;
  if (expiresAtMs - createdAtMs < templateTokenMinMs) return [];
  const isNearlyUsed = uses >= templateTokenUsesMin && usesLeft <= uses / 6;
  const leftMs = nearEnd(token, nowMs);
  if (leftMs === undefined && !isNearlyUsed) return [];
  // Only the operator can remove a token that has ended.
  const tenant = nowMs < expiresAtMs && usesLeft > 0 ? token.tenant : undefined;
  const facts = { token: id, tenant: token.tenant, leftMs, usesLeft };
  return [{ code: "join-token-expiring", subject: id, tenant, facts }];
}
