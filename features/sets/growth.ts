/** The most that the members of a set can add to the quotas of its tenant. Keys are left out, because their writer holds them. */
import type { Growth } from "../../registry/index.ts";
import type { SetMember } from "./declaration/member.ts";
import { type Service, serviceRecordOf } from "./declaration/registry-kinds.ts";

export function growthOf(tenant: string | undefined, members: readonly SetMember[]): Growth {
  if (tenant === undefined) return {};
  const {
    services = [],
    queries = [],
    policies = [],
    peers = [],
  } = Object.groupBy(members, ({ section }) => section);
  return {
    tenant,
    services: services.map(({ spec }) => serviceRecordOf(spec as Service)),
    queries: queries.length,
    policies: policies.length,
    peers: peers.length,
  };
}
